package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func databaseOf(c e2e.CLI) testsql.DB { return c.Broker.(*e2e.Postgres).DB }

const (
	parallelSteps = 80
	// earlySteps of them need nothing. The others wait for a delayed step, which keeps the fixture small.
	earlySteps = 10
	// stepsThatRun adds that step and the join.
	stepsThatRun = parallelSteps + 2
)

// wideWorkflow has a step whose list of needs was too long for its row, and one that waits for a failure.
func wideWorkflow() []string {
	steps := []string{fmt.Sprintf("gate: {type: play.job, delay_ms: %d}", time.Hour.Milliseconds())}
	var joined []string
	for i := range parallelSteps {
		needs := "gate"
		if i < earlySteps {
			needs = ""
		}
		steps = append(steps, fmt.Sprintf("s%03d: {type: play.job, needs: [%s]}", i, needs))
		if i%2 == 0 {
			joined = append(joined, fmt.Sprintf("s%03d", i))
		}
	}
	return append(steps, "join: {type: play.job, needs: ["+strings.Join(joined, ", ")+"]}", "undo: {type: play.job, needs: [join], when: failed}")
}

// storesInFlight has wideWorkflow with its early steps done, an indexed field, and three further jobs.
type storesInFlight struct {
	// Delayed has the newest record.
	Done, Cancelled, Delayed string
	Shown                    outputs
	// Records is the list of all records, oldest first.
	Records []any
}

func restoreStoresInFlight(u *upgrade) *storesInFlight {
	u.Extend(idempotency)
	u.Edit("tracking: {", "tracking: {index: [payload.n], ")
	stores := &storesInFlight{}
	u.restore("stores-in-flight", notes{"stores": stores}, stores.store)
	return stores
}

func (s *storesInFlight) store(old e2e.CLI) {
	const payload = `--payload={"n":7,"text":"\u0000"}`
	db := databaseOf(old)
	submit(old, "wide", wideWorkflow()...)
	s.Done = old.Publish("--meta=idempotencyKey=k", "--meta=uniqueKey=k", payload)
	host := old.Work()
	old.AwaitSuccess(limit, s.Done)
	e2e.Eventually(old.T, limit, "the early steps have run", func() bool { return db.IsEmpty(fmt.Sprint("consumer_workflows WHERE succeeded < ", earlySteps)) })
	// Only postgresRelease has this table, which its hosts fill.
	if !db.IsEmpty("pg_tables WHERE schemaname = current_schema() AND tablename = 'consumer_tracking_fields'") {
		e2e.Eventually(old.T, limit, "the field is indexed", func() bool { return !db.IsEmpty("consumer_tracking_fields") })
	}
	host.Stop(limit)
	s.Cancelled = old.Publish(payload)
	old.Command("jobs", "cancel", s.Cancelled)
	s.Delayed = old.Publish("--delay=2h")
	s.Shown = remember(old,
		[]string{"jobs", "show", s.Done}, []string{"jobs", "show", s.Cancelled}, showWorkflow("wide"), []string{"jobs", "ls", "--where=payload.n=7"})
	old.Decode(&s.Records, "jobs", "ls", "--oldest-first", "--limit=0")
}

// expectOf allows further records after the old ones.
func (s *storesInFlight) expectOf(current e2e.CLI) {
	current.T.Helper()
	list := output{Args: []string{"jobs", "ls", "--oldest-first", fmt.Sprint("--limit=", len(s.Records))}, Printed: s.Records}
	append(s.Shown, list).expectOf(current)
	wantPrinted(current, s.Cancelled, "jobs", "ls", "--where=payload.n=7")
	if databaseOf(current).IsEmpty("pg_indexes WHERE schemaname = current_schema() AND indexname LIKE 'consumer_tracking_field_%'") {
		current.T.Error("the field has lost its index")
	}
}

// finish expects the workflow to end, and the keys and the cancellation to hold. The others are jobs that must run too.
func (s *storesInFlight) finish(current e2e.CLI, others []string) {
	wantDuplicateOf(current, s.Done, "--meta=uniqueKey=k")
	duplicate := current.Publish("--meta=idempotencyKey=k")
	databaseOf(current).Exec("UPDATE consumer_jobs SET due_at = now() WHERE due_at < now() + interval '90 minutes'")
	current.Work()
	awaitWorkflows(current, "succeeded", 1)
	current.AwaitSuccess(limit, others...)
	current.AwaitState("discarded", s.Cancelled, duplicate)
	e2e.Eventually(current.T, limit, "only the delayed job is left", func() bool { return current.Contents("play").Waiting() == 1 })
	ran := current.RunIDs()
	if len(ran) != stepsThatRun+1+len(others) || slices.Contains(ran, s.Cancelled) {
		current.T.Errorf("%d jobs have run, want %d steps, one job and %d others", len(ran), stepsThatRun, len(others))
	}
}

func TestOldCancellationsIndexesAndWideWorkflowsOpenWhole(t *testing.T) {
	t.Parallel()
	onPostgres(t, andRecent(postgresRelease, keysRelease), func(_ *testing.T, u *upgrade) {
		stores := restoreStoresInFlight(u)
		migrate(u.CLI)
		stores.expectOf(u.CLI)
		stores.finish(u.CLI, nil)
	})
}
