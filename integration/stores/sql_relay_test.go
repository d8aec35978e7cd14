package stores

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/outbox"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

const insert = "INSERT INTO consumer_outbox (process, job) VALUES (?, ?)"

// target has the processes a and b. It records the jobs for which refuse returns nil.
type target struct {
	refuse func(*core.Job) error
	route  outbox.Route
	lacks  string // a process that this target does not have
	grace  time.Duration

	mu   sync.Mutex
	jobs []core.Outgoing
	log  strings.Builder
}

func (*target) Processes() []string { return []string{"a", "b"} }

func (g *target) Route(process string) (outbox.Route, error) {
	if !slices.Contains(g.Processes(), process) || process == g.lacks {
		return outbox.Route{}, errors.New("no such process")
	}
	return g.route, nil
}

// Write collects the relay's log.
func (g *target) Write(line []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.log.Write(line)
}

func (g *target) awaitLog(t *testing.T, text string) {
	t.Helper()
	e2e.Eventually(t, time.Minute, "log lines with "+text, func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return strings.Contains(g.log.String(), text)
	})
}

// awaitSecondFailure counts by the metric, because the log repeats an error only once a minute.
func awaitSecondFailure(t *testing.T, metrics *outbox.Metrics) {
	t.Helper()
	e2e.Eventually(t, time.Minute, "a second failure of the relay", func() bool {
		return slices.ContainsFunc(metrics.Read(), func(m host.Metric) bool { return m.Name == "consumer_outbox_errors_total" && m.Value >= 2 })
	})
}

// awaitIDs waits for at least n jobs and returns the ids of all.
func (g *target) awaitIDs(t *testing.T, n int) (ids []string) {
	t.Helper()
	e2e.Eventually(t, time.Minute, fmt.Sprint(n, " published jobs"), func() bool { return len(g.published()) >= n })
	for _, out := range g.published() {
		ids = append(ids, out.Job.ID)
	}
	return ids
}

func (g *target) Publish(_ context.Context, _ string, jobs []core.Outgoing) []error {
	g.mu.Lock()
	defer g.mu.Unlock()
	errs := make([]error, len(jobs))
	for i, out := range jobs {
		if g.refuse != nil {
			errs[i] = g.refuse(out.Job)
		}
		if errs[i] == nil {
			g.jobs = append(g.jobs, out)
		}
	}
	return errs
}

func (g *target) published() []core.Outgoing {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.jobs)
}

func startRelay(t *testing.T, db testsql.DB, to *target) *outbox.Metrics {
	metrics := outbox.NewMetrics()
	options := outbox.Options{PollInterval: 50 * time.Millisecond, UnknownGrace: cmp.Or(to.grace, 100*time.Millisecond)}
	log := slog.New(slog.NewTextHandler(io.MultiWriter(t.Output(), to), nil))
	var running sync.WaitGroup
	running.Go(func() {
		outbox.NewRelay((*sqldb.DB)(db.DB), to, options, log, metrics).Run(t.Context())
	})
	t.Cleanup(running.Wait)
	return metrics
}

// commit inserts jobs for process a in one transaction, as WithTx does.
func commit(t *testing.T, db testsql.DB, bodies ...string) {
	t.Helper()
	msgs := make([]core.Message, len(bodies))
	for i, body := range bodies {
		msgs[i].Body = []byte(body)
	}
	tx, err := db.Pool.BeginTx(t.Context(), nil)
	testenv.Must(t, err)
	testenv.Must(t, errors.Join(outbox.Port{Tx: database.NewTx(db.Dialect, tx), Process: "a"}.Publish(t.Context(), msgs)...))
	testenv.Must(t, tx.Commit())
}

func job(id, meta string) string {
	return fmt.Sprintf(`{"jobId":%q,"jobType":"t","meta":{%s}}`, id, meta)
}

func awaitRelayed(t *testing.T, db testsql.DB) {
	t.Helper()
	e2e.Eventually(t, time.Minute, "an empty outbox", func() bool { return db.IsEmpty("consumer_outbox") })
}

func testLateCommit(t *testing.T, server *testsql.Server) {
	db, to := server.Migrated(t), &target{}
	late, err := db.Pool.BeginTx(t.Context(), nil)
	testenv.Must(t, err)
	for _, exec := range []func(string, ...any) (sql.Result, error){db.Pool.Exec, late.Exec, db.Pool.Exec} {
		_, err = exec(db.Dialect.Bind(insert), "a", `{"jobType":"t"}`)
		testenv.Must(t, err)
	}
	startRelay(t, db, to)
	awaitRelayed(t, db)
	if len(to.published()) != 2 {
		t.Fatalf("published %d jobs before the commit", len(to.published()))
	}
	testenv.Must(t, late.Commit())
	awaitRelayed(t, db)
	if jobs := to.published(); len(jobs) != 3 || jobs[0].Job.ID == jobs[1].Job.ID {
		t.Errorf("published %v, want three jobs with their own ids", jobs)
	}
}

func testInvalidRows(t *testing.T, server *testsql.Server) {
	const payload = `{"z": 12345678901234567890123, "a":"'); --\u0000😀?"}`
	db := server.Migrated(t)
	to := &target{refuse: func(job *core.Job) error { return map[string]error{"huge": core.ErrTooLarge}[job.Type] }}
	db.Exec(insert, "a", "{")
	db.Exec(insert, "a ", `{"jobType":"t"}`)
	db.Exec(insert, "a", `{"jobType":"huge","meta":{"partitionKey":"k"}}`)
	for _, delay := range []int{-1, 3600_000} {
		db.Exec("INSERT INTO consumer_outbox (process, job, delay_ms) VALUES ('a', ?, ?)", `{"jobType":"t","meta":{"partitionKey":"k"},"payload":`+payload+"}", delay)
	}
	startRelay(t, db, to)
	awaitRelayed(t, db)
	want := []string{"delay_ms -1 is out of range", "invalid job: not JSON at byte 1", core.ErrTooLarge.Error(), "no such process"}
	if got := db.Column("SELECT error FROM consumer_outbox_rejected ORDER BY error"); !slices.Equal(got, want) {
		t.Errorf("rejected %q", got)
	}
	if jobs := to.published(); len(jobs) != 1 || string(jobs[0].Job.Payload) != payload || jobs[0].Delay >= time.Hour || jobs[0].Delay < 50*time.Minute {
		t.Errorf("published %+v", jobs)
	}
}

func testKeyOrder(t *testing.T, server *testsql.Server) {
	db, random, calls := server.Migrated(t), rand.New(rand.NewPCG(1, 2)), 0
	to := &target{refuse: func(*core.Job) error {
		calls++
		if calls%700 == 1 {
			return errors.New("refused once")
		}
		return nil
	}}
	msgs := make([]string, 2500)
	for i := range msgs {
		msgs[i] = fmt.Sprintf(`{"jobId":"%05d","jobType":"t","meta":{"partitionKey":"%d"}}`, i, random.IntN(7))
	}
	for range 3 {
		startRelay(t, db, to)
	}
	commit(t, db, msgs...)
	awaitRelayed(t, db)
	if len(to.published()) != len(msgs) {
		t.Errorf("published %d of %d jobs", len(to.published()), len(msgs))
	}
	last := map[string]string{}
	for _, out := range to.published() {
		key := out.Job.Meta.PartitionKey()
		if out.Job.ID <= last[key] {
			t.Fatalf("key %s: job %s follows %s", key, out.Job.ID, last[key])
		}
		last[key] = out.Job.ID
	}
}

func testFailingBroker(t *testing.T, server *testsql.Server) {
	db := server.Migrated(t)
	var up atomic.Bool
	var refusedID atomic.Value
	to := &target{refuse: func(job *core.Job) error {
		if job.Type == "a" && !up.Load() {
			refusedID.Store(job.ID)
			return core.ErrUnavailable
		}
		return nil
	}}
	db.Exec(insert, "a", `{"jobType":"a"}`)
	db.Exec(insert, "b", `{"jobType":"b"}`)
	metrics := startRelay(t, db, to)
	e2e.Eventually(t, time.Minute, "b relayed and a in the metrics", func() bool {
		first := map[string]float64{}
		for _, metric := range metrics.Read() {
			if cmp.Or(metric.Labels["process"], "a") == "a" {
				first[strings.TrimPrefix(metric.Name, "consumer_outbox_")] = metric.Value
			}
		}
		return len(to.published()) == 1 && first["backlog"] == 1 && first["oldest_seconds"] > 0 && first["errors_total"] > 0
	})
	up.Store(true)
	awaitRelayed(t, db)
	if len(to.published()) != 2 || to.published()[1].Job.ID != refusedID.Load() {
		t.Errorf("published %v, want the id %v again", to.published(), refusedID.Load())
	}
}

func testNotification(t *testing.T, server *testsql.Server) {
	db := server.Migrated(t)
	if db.Dialect != database.Postgres {
		t.Skip("only PostgreSQL notifies")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	calls := 0
	err := db.Listen(ctx, "consumer_outbox", func() {
		calls++
		if calls == 1 { // it listens now
			db.Exec(insert, "a", "{}")
		} else {
			cancel()
		}
	})
	if server.Kind == testsql.PgBouncer {
		if !errors.Is(err, errors.ErrUnsupported) || calls > 0 {
			t.Errorf("LISTEN ran on a shared server connection: %d calls, %v", calls, err)
		}
	} else if calls < 2 || db.Pool.Stats().InUse > 0 {
		t.Errorf("%d calls, %d connections in use: %v", calls, db.Pool.Stats().InUse, err)
	}
}
