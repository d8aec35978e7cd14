package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestOldHostCarriesACheckpointThroughRetriesAndDeadLetters(t *testing.T) {
	t.Parallel()
	binary := build(t, postgresRelease, workerPackage)
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := e2e.NewPlay(t, e2e.LongSessions(b), "1")
		l.Edit("handler_timeout: 2s", "handler_timeout: 1m")
		old, current := e2e.CLI{Lab: l, Binary: binary}, e2e.CLI{Lab: l, Binary: e2e.Worker}
		// The old worker knows no imports, and fails every attempt.
		id := current.Publish(`--payload={"import":{"ms":10},"do":["RETRY"]}`)
		host := current.Work()
		l.AwaitRows(id, 5)
		host.Stop(limit)

		host = old.Work()
		e2e.Eventually(t, limit, "a dead letter", func() bool { return len(host.Logged("job.dead")) > 0 })
		host.Stop(limit)
		old.Command("dlq", "replay", "--process=play")

		before := len(l.Imported(id))
		current.Work()
		l.AwaitRows(id, before+5)
		l.WantEachRowOnce(id)
	})
}

func TestSavingUnderAnOldHostFailsLoudly(t *testing.T) {
	t.Parallel()
	sdk, err := filepath.Abs("../../sdk")
	if err != nil {
		t.Fatal(err)
	}
	const noCheckpoints = "this host keeps no checkpoints"
	for name, c := range map[string]struct{ kind, program, source, want string }{
		"PHP": {"worker", "php", `<?php require '` + sdk + `/php/autoload.php';
			$w = new GoConsumer\Worker(); $w->handle('saves', fn ($job) => $job->saveCheckpoint(1)); $w->run();`, noCheckpoints},
		"Python": {"worker", "python3", fmt.Sprintf("import sys; sys.dont_write_bytecode = True; sys.path.insert(0, %q); from goconsumer import Worker\n", sdk+"/python") +
			`w = Worker(); w.handle("saves")(lambda job: job.save_checkpoint(1)); w.run()`, noCheckpoints},
		"Node": {"worker", "node", fmt.Sprintf("const { Worker } = require(%q);", sdk+"/node/index.cjs") +
			`const w = new Worker(); w.handle("saves", (job) => job.saveCheckpoint(1)); w.run();`, noCheckpoints},
		"a reply": {"exec", "sh", `echo '{"status":"RETRY","continue":true,"checkpoint":1}'`, "replied RETRY"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, _ := deployRelease(t, postgresRelease)
			script := filepath.Join(t.TempDir(), "handler")
			err := os.WriteFile(script, []byte(c.source), 0o600)
			if err != nil {
				t.Fatal(err)
			}
			old.Edit("handlers:\n", fmt.Sprintf("handlers:\n  saves: {%s: {command: [%s, %q]}}\n", c.kind, c.program, script))
			id := old.Command("publish", "--process=play", "--type=saves")
			old.Work()
			old.AwaitState("dead", id)
			shown := old.Command("jobs", "show", id)
			if !strings.Contains(shown, c.want) {
				t.Errorf("want %q in:\n%s", c.want, shown)
			}
		})
	}
}

func TestOldCheckpointsInEnvelopesAndDeadLettersAreResumed(t *testing.T) {
	t.Parallel()
	binary := build(t, keysRelease, workerPackage)
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		resumeWithoutAStore(e2e.NewPlay(t, e2e.LongSessions(b), "1"), binary)
	}, "Redis", "RabbitMQ", "Kafka")
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		resumeWithoutAStore(postgresLab(t, binary), binary)
	})
}

func resumeWithoutAStore(l *e2e.Lab, binary e2e.Binary) {
	l.Edit("handler_timeout: 2s", "handler_timeout: 1m")
	old := e2e.CLI{Lab: l, Binary: binary}
	current := e2e.CLI{Lab: l, Binary: e2e.Worker}
	dead := old.Publish(`--payload={"import":{"rows":8,"fail":[2,3,4]}}`)
	host := old.Work()
	e2e.Eventually(l.T, time.Minute, "a dead letter", func() bool { return len(host.Logged("job.dead")) > 0 })
	yielded := old.Publish(`--payload={"import":{"ms":10}}`)
	l.AwaitRows(yielded, 5)
	host.Stop(limit)

	migrate(current)
	current.Command("dlq", "replay", "--process=play")
	current.Work()
	l.AwaitMoreRows(yielded, 5)
	l.Mark("end")
	l.AwaitSuccess(limit, dead, yielded)
	l.WantEachRowOnce(dead)
	l.WantEachRowOnce(yielded)
}

// stallingImport writes row 5, and saves no checkpoint after it until the mark "go" exists.
const stallingImport = `--payload={"import":{"rows":8,"stall":5}}`

func TestOldCheckpointInTheStoreIsResumedAfterACrash(t *testing.T) {
	t.Parallel()
	fromKeysRelease(t, nil, func(t *testing.T, old, current e2e.CLI) {
		old.Edit("lease: 1m", "lease: 5s")
		id := old.Publish(stallingImport)
		host := old.Work()
		old.AwaitRows(id, 6)
		old.AwaitState("active", id)
		awaitPrinted(old, strconv.Itoa(e2e.FirstImportID+5), "jobs", "show", id)
		host.Kill()
		old.Mark("go")

		migrate(current)
		current.Work()
		current.AwaitSuccess(limit, id)
		repeats := current.Repeats(id)
		if len(repeats) != 1 || repeats[0].Rows != 1 {
			t.Errorf("the job has repeated %+v, want only the row in which it was killed", repeats)
		}
	})
}
