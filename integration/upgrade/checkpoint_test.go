package upgrade

import (
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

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
