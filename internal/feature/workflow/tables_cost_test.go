package workflow

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// countedDB counts the round trips of the current transaction, and keeps the highest number.
type countedDB struct {
	pgsql.DB
	all, most int
}

type countedConn struct {
	pgsql.Conn
	db    *countedDB
	trips int
}

func (db *countedDB) Acquire(ctx context.Context) (pgsql.Conn, error) {
	conn, err := db.DB.Acquire(ctx)
	return &countedConn{Conn: conn, db: db}, err
}

func (c *countedConn) Send(ctx context.Context, statements []pgsql.Statement) error {
	c.trips++
	c.db.all, c.db.most = c.db.all+1, max(c.db.most, c.trips)
	return c.Conn.Send(ctx, statements)
}

// graphs return the needs of step i of n.
var graphs = map[string]func(r *rand.Rand, i, n int) []int{
	"chain":  func(_ *rand.Rand, i, _ int) []int { return []int{i - 1} },
	"random": func(r *rand.Rand, i, _ int) []int { return []int{r.IntN(i), r.IntN(i)} },
	"fan": func(_ *rand.Rand, i, n int) (needs []int) {
		for need := 0; need == 0 || (i == n-1 && need < i); need += 2 { // the last step has a long list
			needs = append(needs, need)
		}
		return needs
	},
}

// playGraph runs a workflow to its end, reconciles it on the way, and deletes it.
func playGraph(t testing.TB, st model.Store, shape string, n int) {
	ctx, r, needs := t.Context(), rand.New(rand.NewPCG(1, 2)), make([][]int, n)
	for i := 1; i < n; i++ {
		needs[i] = graphs[shape](r, i, n)
	}
	var events []model.Event
	drive := func(e model.Effects, err error) {
		for ; ; e, err = st.Advance(ctx, e.More) {
			testenv.Must(t, err)
			var jobs []model.JobRef
			for _, step := range e.Released["p"] {
				jobs, events = append(jobs, step.JobRef), append(events, model.Event{JobRef: step.JobRef, Kind: model.EventSucceeded})
			}
			testenv.Must(t, st.Confirm(ctx, "p", jobs, 0))
			if len(e.More) == 0 {
				return
			}
		}
	}
	drive(submitGraph(ctx, st, shape, needs))
	for calls := 0; len(events) > 0; calls++ {
		batch := events[:min(len(events), model.CallSteps)]
		events = events[len(batch):]
		drive(st.Record(ctx, "p", batch, ""))
		if calls == 1 {
			testenv.Must(t, errorOf(st.Reconcile(ctx, []string{batch[0].Run}, true)))
		}
	}
	h, err := st.Header(ctx, shape)
	testenv.Must(t, err)
	equal(t, "counts", h.Counts, model.Counts{Total: n, Succeeded: n})
	for e := (model.Effects{Deleting: []string{h.Run}}); len(e.Deleting) > 0; {
		e, err = st.Remove(ctx, e.Deleting)
		testenv.Must(t, err)
	}
}

func testRoundTrips(t *testing.T, pool pgsql.DB) {
	for _, c := range []struct {
		shape            string
		steps, all, most int
	}{
		{shape: "chain", steps: 100, all: 550, most: 6},
		{shape: "fan", steps: 1500, all: 250, most: 20},
		{shape: "random", steps: 1500, all: 250, most: 20},
	} {
		db := &countedDB{DB: pool}
		st := storeOnPostgres(db)
		playGraph(t, st, c.shape, c.steps)
		if db.all > c.all || db.most > c.most {
			t.Errorf("%+v: %d round trips, and %d in one call", c, db.all, db.most)
		}
		testenv.Must(t, errorOf(st.Poll(t.Context())))
		equal(t, "rows", storedRows(t, db), 0)
		db.all = 0
		testenv.Must(t, errorOf(st.Poll(t.Context())))
		if db.all > 2 { // Only a pooler needs the second, for the commit.
			t.Errorf("an idle poll takes %d round trips", db.all)
		}
	}
}

// timedDB keeps the duration of the longest transaction.
type timedDB struct {
	table.DB
	longest time.Duration
}

func (db *timedDB) Transact(ctx context.Context, rules func(*table.Tx)) error {
	began := time.Now()
	defer func() { db.longest = max(db.longest, time.Since(began)) }()
	return db.DB.Transact(ctx, rules)
}

func BenchmarkLargeWorkflowOnPostgres(b *testing.B) {
	for shape, steps := range map[string]int{"chain": 2000, "fan": 100_000, "random": 100_000} {
		b.Run(shape, func(b *testing.B) {
			db := &timedDB{DB: table.Postgres{DB: testsql.Start(b, testsql.Postgres).Tables(b)}}
			st := storeOn(state.New(state.OnTables(db), slog.New(slog.DiscardHandler)))
			for b.Loop() {
				playGraph(b, st, shape, steps)
			}
			b.ReportMetric(float64(b.N*steps)/b.Elapsed().Seconds(), "steps/s")
			b.ReportMetric(float64(db.longest.Milliseconds()), "ms/longest-call")
		})
	}
}
