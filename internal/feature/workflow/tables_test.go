package workflow

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func storeOnPostgres(db pgsql.DB) store {
	return storeOn(state.New(state.OnTables(table.Postgres{DB: db}), slog.New(slog.DiscardHandler)))
}

// storedRows counts the rows of the state store.
func storedRows(t *testing.T, db pgsql.DB) (all int) {
	for _, name := range pgsql.State.Tables() {
		var n int
		must(t, pgsql.Run(t.Context(), db, pgsql.Exec("SELECT count(*) FROM "+pgsql.SchemaPrefix+name).Into(&n)))
		all += n
	}
	return all
}

// submitGraph stores steps that have the given needs, and returns the effects of the last part.
func submitGraph(ctx context.Context, st store, id string, needs [][]int) (effects, error) {
	steps := make([]prepared, len(needs))
	for i := range steps {
		steps[i] = prepared{plan: plan{when: WhenSucceeded, process: "p", name: strconv.Itoa(i)}, job: "0 {}"}
		for _, need := range needs[i] {
			steps[i].needs = append(steps[i].needs, strconv.Itoa(need))
		}
	}
	sub := &submission{id: id, timeout: time.Hour, retention: time.Hour, processes: []string{"p"}}
	return write(ctx, st, addition{run: newRun(), submission: sub}, steps, map[string]int{})
}

// cluster plays hosts that share one queue. It fails the test at any error of the store, such as a deadlock.
type cluster struct {
	t     *testing.T
	queue chan jobRef
	ended atomic.Int64

	mu       sync.Mutex
	released map[jobRef]int
}

func (c *cluster) check(err error) {
	if err != nil {
		c.t.Error(err)
	}
}

func (c *cluster) drive(st store, e effects, err error) {
	c.check(err)
	c.mu.Lock()
	for _, step := range e.released["p"] {
		c.released[step.jobRef]++
		c.queue <- step.jobRef
	}
	c.mu.Unlock()
	for _, n := range e.notices {
		if n.kind == noticeEnded {
			c.ended.Add(1)
		}
	}
	if len(e.more) > 0 {
		e, err = st.advance(c.t.Context(), e.more)
		c.drive(st, e, err)
	}
}

// work runs a batch of the queued jobs, which are of several workflows and in no order.
func (c *cluster) work(st store) {
	var jobs []jobRef
	var deliveries []delivery
	var events []event
	for range 8 {
		select {
		case job := <-c.queue:
			owner := state.NewOwner()
			jobs, deliveries = append(jobs, job), append(deliveries, delivery{jobRef: job, owner: owner})
			events = append(events, event{jobRef: job, owner: owner, kind: eventSucceeded, value: "1"})
		default:
		}
	}
	if len(jobs) == 0 {
		time.Sleep(10 * time.Millisecond)
		return
	}
	ctx := c.t.Context()
	e, err := st.admit(ctx, "p", deliveries)
	c.drive(st, e, err)
	if e.refused() != "" {
		c.t.Errorf("refused %+v", e.refusals)
	}
	c.check(errorOf(st.renew(ctx, deliveries)))
	c.check(st.confirm(ctx, "p", jobs, 0))
	e, err = st.record(ctx, "p", events, "")
	c.drive(st, e, err)
}

func (c *cluster) reconcile(st store) {
	ctx := c.t.Context()
	c.check(errorOf(st.poll(ctx)))
	headers, _, err := st.headers(ctx, listing{limit: maxReconciledRuns})
	c.check(err)
	var runs []string
	for _, h := range headers {
		runs = append(runs, h.run)
	}
	c.check(errorOf(st.reconcile(ctx, runs, true))) // on a stalled machine it may find lost steps, which nobody takes
	c.check(st.report(ctx, []queueReport{{process: "p", hasWorker: true}}))
}

func TestTablesOnPostgres(t *testing.T) {
	t.Parallel()
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		t.Run("hosts release each step once and keep the totals", func(t *testing.T) { testConcurrentHosts(t, server.Tables(t)) })
		t.Run("submissions get distinct creation times", func(t *testing.T) { testCreationTimes(t, server.Tables(t)) })
		t.Run("calls make few round trips", func(t *testing.T) { testRoundTrips(t, server.Tables(t)) })
		t.Run("status reads few pages", func(t *testing.T) { testPagesOfStatus(t, server.Tables(t)) })
		t.Run("a full disk loses nothing", func(t *testing.T) { testFullDisk(t, server.Tables(t)) })
		t.Run("every call works", func(t *testing.T) {
			c := &caller{Rand: rand.New(rand.NewPCG(1, 2)), ctx: t.Context(), store: storeOnPostgres(server.Tables(t)), extended: true, sizes: map[string]int{}}
			for range 150 {
				_, _, err := c.step(t)
				must(t, err)
			}
		})
		t.Run("a large workflow is stored, read and deleted in parts", func(t *testing.T) {
			db := server.Tables(t)
			playLargeWorkflow(t, state.OnTables(table.Postgres{DB: db}), func() int { return storedRows(t, db) })
		})
	})
}

func testConcurrentHosts(t *testing.T, db pgsql.DB) {
	const hosts, workflows = 4, 24
	diamonds := [][]int{{}, {0}, {0}, {0}, {0}, {1, 2, 3, 4}, {5}, {5}, {6, 7}}
	ctx := t.Context()
	c := &cluster{t: t, queue: make(chan jobRef, hosts*workflows*len(diamonds)), released: map[jobRef]int{}}
	var running sync.WaitGroup
	for host := range hosts {
		running.Go(func() {
			st := storeOnPostgres(db)
			for id := range workflows { // every host submits each id
				e, err := submitGraph(ctx, st, strconv.Itoa(id), diamonds)
				c.drive(st, e, err)
			}
			for round, deadline := 0, time.Now().Add(2*time.Minute); c.ended.Load() < workflows && !t.Failed() && time.Now().Before(deadline); round++ {
				c.work(st)
				if round%hosts == host {
					c.reconcile(st)
				}
			}
		})
	}
	running.Wait()
	equal(t, "released steps", len(c.released), workflows*len(diamonds))
	for job, n := range c.released {
		equal(t, "releases of "+job.jobID(), n, 1)
	}
	st := storeOnPostgres(db)
	a, err := st.poll(ctx)
	must(t, err)
	want := map[State]int{Running: 0, Succeeded: workflows, Failed: 0, Cancelled: 0}
	equal(t, "totals", []map[State]int{a.byState, a.ended}, []map[State]int{want, want})

	headers, _, err := st.headers(ctx, listing{limit: maxPage})
	must(t, err)
	for i, h := range headers {
		equal(t, "counts", h.Counts, Counts{Total: len(diamonds), Succeeded: len(diamonds)})
		equal(t, "in order", i == 0 || h.CreatedAt.Before(headers[i-1].CreatedAt), true)
		running.Go(func() {
			c.check(errorOf(st.remove(ctx, []string{h.run})))
			c.check(errorOf(st.poll(ctx)))
		})
	}
	running.Wait()
	equal(t, "rows", storedRows(t, db), 0)
}

// After the clock has gone back, all submissions want the microsecond after the newest workflow.
func testCreationTimes(t *testing.T, db pgsql.DB) {
	const n = 8
	ctx := t.Context()
	st := storeOnPostgres(db)
	must(t, errorOf(submitGraph(ctx, st, "first", nil)))
	must(t, pgsql.Run(ctx, db, pgsql.Exec("UPDATE {schema}.consumer_workflows SET created_at = created_at + interval '1 hour'")))
	errs := make(chan error, n)
	for i := range n {
		go func() { errs <- errorOf(submitGraph(ctx, st, strconv.Itoa(i), nil)) }()
	}
	for range n {
		must(t, <-errs)
	}
	headers, _, err := st.headers(ctx, listing{oldest: true, limit: maxPage})
	must(t, err)
	equal(t, "workflows", len(headers), n+1)
	for i, h := range headers {
		equal(t, "creation time", h.CreatedAt.Sub(headers[0].CreatedAt), time.Duration(i)*time.Microsecond)
	}
}

func testFullDisk(t *testing.T, db pgsql.DB) {
	st, ctx := storeOnPostgres(db), t.Context()
	exec := func(sql string) { must(t, pgsql.Run(ctx, db, pgsql.Statement{SQL: sql, Once: true})) }
	e, err := submitGraph(ctx, st, "w", [][]int{{}, {0}})
	must(t, err)
	outcome := []event{{jobRef: e.released["p"][0].jobRef, kind: eventSucceeded, value: "1"}}
	exec("CREATE FUNCTION {schema}.no_room() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END'")
	for _, name := range []string{"consumer_workflows", "consumer_workflow_audit"} { // the first is the last that a change writes
		exec("CREATE TRIGGER no_room BEFORE INSERT ON {schema}." + name + " EXECUTE FUNCTION {schema}.no_room()")
	}
	rows := storedRows(t, db)
	equal(t, "a submission finds it full", state.IsFull(errorOf(submitGraph(ctx, st, "other", nil))), true)
	e, err = st.record(ctx, "p", outcome, "")
	equal(t, "an outcome finds it full", state.IsFull(err), true)
	equal(t, "released", len(e.released), 0)
	a, err := st.poll(ctx)
	must(t, err)
	equal(t, "running", a.byState[Running], 1)
	equal(t, "rows", storedRows(t, db), rows)

	exec("DROP FUNCTION {schema}.no_room CASCADE")
	e, err = st.record(ctx, "p", outcome, "")
	must(t, err)
	equal(t, "released", len(e.released["p"]), 1)
}
