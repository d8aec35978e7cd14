package upgrade

import (
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
)

// exactPayload would change in a float64, or in another character set.
const exactPayload = `{"big":9007199254740993,"text":"größer 🙂"}`

// runWithRelease builds a file of testdata against the release, and runs it to its end.
func (u *upgrade) runWithRelease(source string, args ...string) {
	u.T.Helper()
	path, err := build(u.T, u.release, source)()
	testenv.Must(u.T, err)
	output, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		u.T.Fatalf("%s: %v: %s", source, err, output)
	}
}

func TestTheJobsAndRequestsOfAnOldTransactionAreCarriedOut(t *testing.T) {
	t.Parallel()
	onPostgres(t, andRecent(), func(t *testing.T, u *upgrade) {
		var cancelled string
		u.restore("requests", notes{"cancelled": &cancelled}, func(old e2e.CLI) {
			cancelled = old.Publish()
			u.runWithRelease("testdata/requests.go", old.ConfigFile, old.Broker.URL(), cancelled)
			kinds := databaseOf(old).Column("SELECT kind FROM consumer_job_requests")
			e2e.SameIDs(t, "requests", kinds, []string{"cancel", "workflow"})
		})
		migrate(u.CLI)
		u.Work()
		// A command about a request's subject would carry it out, so the first wait is on the ledger.
		const steps = 2
		e2e.Eventually(t, limit, "two jobs and the steps have run", func() bool { return len(u.RunIDs()) >= 2+steps })
		u.AwaitState("complete", "plain", "unique")
		u.AwaitState("delayed", "delayed")
		u.AwaitState("discarded", cancelled)
		awaitWorkflows(u.CLI, "succeeded", 1)
		wantCounts(u.CLI, "shipment", model.Counts{Total: steps, Succeeded: steps})
		wantDuplicateOf(u.CLI, "unique", "--meta=uniqueKey=k")
		ran := u.RunIDs()
		if len(ran) != 2+steps || slices.Contains(ran, cancelled) {
			t.Errorf("%v have run, want two jobs and the steps", ran)
		}
		for _, run := range u.ReadLedger() {
			if string(run.Payload) != exactPayload {
				t.Errorf("job %s has payload %s, want %s", run.ID, run.Payload, exactPayload)
			}
		}
	})
}

func TestAnOldJobThatFinishedInItsTransactionDoesNotRunAgain(t *testing.T) {
	t.Parallel()
	onPostgres(t, andRecent(), func(t *testing.T, u *upgrade) {
		u.Edit("lease: 1m", "lease: "+crashLease.String())
		env := []string{"DATABASE_URL=" + u.Broker.URL()}
		var id string
		u.restore("finished-in-transaction", notes{"id": &id}, func(old e2e.CLI) {
			db := databaseOf(old)
			db.Exec("CREATE TABLE effects (id text)")
			id = old.Publish(`--payload={"commit":true,"do":["KILL"]}`)
			old.Start(old.Binary, env, "run", "--all").AwaitKilled()
			db.Exec("DROP TABLE effects") // The fixture then shares its schema with the others.
			u.resumeAt = time.Now().Add(crashLease)
		})
		migrate(u.CLI)
		u.Start(u.Binary, env, "run", "--all")
		u.AwaitEmpty("play", limit)
		u.AwaitState("complete", id)
		if len(u.StartedRuns()) > 0 {
			t.Errorf("the job has started again: %v", u.StartedRuns())
		}
	})
}
