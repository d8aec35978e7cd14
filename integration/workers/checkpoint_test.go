package workers

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
)

const importStores = "state: {transport: redis}\ntracking: {transport: redis}\n"

// newImportLab returns a lab with both stores, whose jobs have two attempts.
func newImportLab(t *testing.T, binary e2e.Binary, handlers string) e2e.CLI {
	l := e2e.NewRedisAdmin(t)
	l.Edit("handler_timeout: 2s", "handler_timeout: 1m", "max_attempts: 3", "max_attempts: 2")
	l.Append(importStores + handlers)
	return e2e.CLI{Lab: l, Binary: binary}
}

func newLibraryImportLab(t *testing.T, language scaffold.Language) e2e.CLI {
	l := newImportLab(t, e2e.Stock, fmt.Sprintf("handlers: {play.job: {worker: {command: [%s, importer%s], count: 1}}}\n", language.Program, language.Extension))
	l.Dir = install(t, language)
	return l
}

func TestImportInGoFinishesThroughDeploysAndKills(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	importThroughDeploysAndKills(t, newImportLab(t, e2e.Worker, ""))
}

func TestImportInEachLibraryFinishesThroughDeploysAndKills(t *testing.T) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		importThroughDeploysAndKills(t, newLibraryImportLab(t, language))
	})
}

// importThroughDeploysAndKills gives a host that it kills well over two seconds of work.
func importThroughDeploysAndKills(t *testing.T, l e2e.CLI) {
	const rows, deploys, kills, rowsPerDeploy, rowsPerKill = 10000, 20, 5, 50, 1200
	id := l.Publish(`--payload={"import":{"rows":10000,"ms":2}}`)
	var killedAt []int
	for i := range deploys + kills {
		before := len(l.Imported(id))
		host := l.Work()
		if i%5 != 2 {
			l.AwaitRows(id, before+rowsPerDeploy)
			host.Stop(patience)
			continue
		}
		l.AwaitRows(id, before+rowsPerKill)
		host.Kill()
		killedAt = append(killedAt, len(l.Imported(id)))
	}
	l.Work()
	e2e.Eventually(t, 3*patience, "the last row", func() bool {
		return slices.ContainsFunc(l.Imported(id), func(r e2e.ImportedRow) bool { return r.Row == rows-1 })
	})
	l.AwaitState("complete", id)
	repeats := l.Repeats(id)
	t.Logf("the kills repeated %+v", repeats)
	for _, repeat := range repeats {
		// A resident worker may write one more row before it notices that its host is gone.
		followsKill := slices.Contains(killedAt, repeat.Before) || slices.Contains(killedAt, repeat.Before-1)
		if !followsKill || repeat.Work > 2*time.Second {
			t.Errorf("the import repeated %+v, and was killed after %v rows", repeat, killedAt)
		}
	}
	if slices.ContainsFunc(l.Imported(id), func(r e2e.ImportedRow) bool { return r.Attempt != 1 }) {
		t.Error("the import has used an attempt")
	}
}

func TestLibrariesResumeAfterAFailureAndAReload(t *testing.T) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		l := newLibraryImportLab(t, language)
		l.Edit("admin: {", "admin: {token: "+token+", ")
		host := l.Work()
		api := &app{url: "http://" + host.AdminAddr(), token: token}
		failing := l.Publish(`--payload={"import":{"rows":8,"ms":0,"fail":[3,5],"wait":true}}`)
		l.AwaitState("dead", failing)
		l.WantEachRowOnce(failing)
		var shown struct{ Checkpoint json.RawMessage }
		api.rest(t, "GET", "/jobs/"+failing, "", &shown)
		contains(t, string(shown.Checkpoint), e2e.ImportCheckpoint(5)+`,"nested":{"a":[1,{"b":`, `"none":null}}`)
		api.rest(t, "POST", "/jobs/"+failing+"/retry?drop_checkpoint=true", "", nil)
		l.AwaitRows(failing, 10)
		l.AwaitState("dead", failing)

		long := l.Publish(`--payload={"import":{"rows":1000000,"ms":5}}`)
		l.AwaitRows(long, 5)
		e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, patience)
		host.Signal(syscall.SIGHUP)
		e2e.Eventually(t, patience, "a new worker has the job", func() bool {
			rows := l.Imported(long)
			return rows[len(rows)-1].PID != rows[0].PID
		})
		l.Command("jobs", "cancel", long)
		l.AwaitState("discarded", long)
		l.WantEachRowOnce(long)

		expectDebug(t, l.Lab, []string{"--type=play.job", `--payload={"import":{"rows":8,"ms":0,"fail":[3]}}`}, 1, "checkpoint: "+e2e.ImportCheckpoint(3))
	})
}

func TestErrorHandlingAroundEachRowDoesNotSwallowAYield(t *testing.T) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		l := newLibraryImportLab(t, language)
		importThroughADeploy := func(caught string) (id string) {
			id = l.Publish(fmt.Sprintf(`--payload={"import":{"rows":300,"ms":10,"catch":%q}}`, caught))
			host := l.Work()
			l.AwaitRows(id, 5)
			host.Stop(patience)
			if slices.Contains(l.Tracked("complete"), id) {
				t.Fatalf("the job that catches %s has succeeded after its yield", caught)
			}
			host = l.Work()
			e2e.Eventually(t, patience, "the job is complete", func() bool { return slices.Contains(l.Tracked("complete"), id) })
			host.Stop(patience)
			return id
		}
		l.WantEachRowOnce(importThroughADeploy("exceptions"))
		rows := l.Imported(importThroughADeploy("everything"))
		if len(rows) <= 300 || rows[300].Row < 5 || rows[300].Attempt != 1 {
			t.Errorf("the second run has not continued from the yield in its first attempt: %v", rows)
		}
	})
}

func TestCommandContinuesThroughADeployWithoutAnAttempt(t *testing.T) {
	t.Parallel()
	l := newImportLab(t, e2e.Stock, "handlers: {play.job: {exec: {command: [sh, step.sh]}}}\n")
	l.Dir = t.TempDir()
	writeFile(t, filepath.Join(l.Dir, "step.sh"), `read -r job
		case "$job" in *'"checkpoint":'*) row=${job#*'"checkpoint":'}; row=${row%%,*};; *) row=0;; esac
		[ -e "$LEDGER.end" ] && exit 0
		echo "$JOB_ID $row 1 $PPID 0" >> "$LEDGER.rows"
		echo '{"status":"RETRY","continue":true,"checkpoint":'$((row + 1))'}'`)
	id := l.Publish()
	for range 3 {
		before := len(l.Imported(id))
		host := l.Work()
		l.AwaitRows(id, before+5)
		host.Stop(patience)
	}
	l.Mark("end")
	l.Work()
	l.AwaitState("complete", id)
	l.WantEachRowOnce(id)
}
