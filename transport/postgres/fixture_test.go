package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/consume"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// patience bounds every wait for something that must happen.
const patience = 30 * time.Second

// steady has a lease that does not expire during a test.
var steady = Options{Lease: time.Hour, Poll: 50 * time.Millisecond}

// servers are shared by the tests that neither stop a server nor depend on its other sessions.
var servers testsql.Package

func TestMain(m *testing.M) {
	testserver.WaitInParallel(8)
	os.Exit(testserver.LeakFree(testserver.Around(m, servers.Close)).Run())
}

func sharedServer(t testing.TB, kind testsql.Kind) *testsql.Server {
	testenv.Transport(t, "postgres")
	return servers.Server(t, kind)
}

// fixture is a migrated schema, and a queue in it.
type fixture struct {
	t       *testing.T
	server  *testsql.Server
	url     string
	db      *pgxdb.DB
	binding core.Binding
}

func newFixture(t *testing.T, server *testsql.Server) *fixture {
	url := server.TransportURL(t)
	return &fixture{
		t: t, server: server, url: url, db: testsql.OpenTables(t, url),
		// A notification reaches all schemas of a database, so each test has a name of its own.
		binding: core.Binding{Process: "test", Queue: fmt.Sprint("q", lease.NewToken()), Logger: slog.New(slog.DiscardHandler)},
	}
}

// directKinds are the servers without a pooler.
var directKinds = []testsql.Kind{testsql.Postgres, testsql.NewestPostgres}

func onEachServer(t *testing.T, test func(*testing.T, *fixture)) {
	onServers(t, testsql.PostgresKinds, test)
}

func onServers(t *testing.T, kinds []testsql.Kind, test func(*testing.T, *fixture)) {
	t.Parallel()
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			test(t, newFixture(t, sharedServer(t, kind)))
		})
	}
}

// onOwnServers starts servers for one test.
func onOwnServers(t *testing.T, kinds []testsql.Kind, args []string, test func(*testing.T, *testsql.Server)) {
	t.Parallel()
	testenv.Transport(t, "postgres")
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) { test(t, testsql.Start(t, kind, args...)) })
	}
}

func await(t testing.TB, what string, happened func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !happened(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out until %s", what)
		}
	}
}

func closeAtEnd(t testing.TB, c interface{ Close(context.Context) error }) {
	t.Cleanup(func() { _ = c.Close(context.Background()) }) // a test may have stopped the server
}

func openURL(t testing.TB, url string, options Options) *Driver {
	t.Helper()
	d, err := Open(url, options)
	testenv.Must(t, err)
	closeAtEnd(t, d)
	return d
}

func (f *fixture) open(options Options) *Driver { return openURL(f.t, f.url, options) }

func (f *fixture) openProxied(options Options) proxied {
	p := openProxied(f.t, f.server, f.url, options)
	closeAtEnd(f.t, p)
	return p
}

func (f *fixture) exec(sql string, args ...any) {
	f.t.Helper()
	testenv.Must(f.t, pgsql.Run(f.t.Context(), f.db, pgsql.Exec(sql, args...)))
}

func (f *fixture) number(sql string, args ...any) (n int64) {
	f.t.Helper()
	testenv.Must(f.t, pgsql.Run(f.t.Context(), f.db, pgsql.Exec(sql, args...).Into(&n)))
	return n
}

func (f *fixture) countJobs(condition string) int64 {
	f.t.Helper()
	return f.number(`SELECT count(*) FROM {schema}.consumer_jobs WHERE ` + condition)
}

// insert adds jobs as a program in another language does. due is an SQL expression.
func (f *fixture) insert(due string, bodies ...string) {
	f.t.Helper()
	f.exec(`INSERT INTO {schema}.consumer_jobs (queue, body, due_at) SELECT $1, convert_to(body, 'UTF8'), `+due+` FROM unnest($2::text[]) body`,
		f.binding.Queue, bodies)
}

func (f *fixture) insertMany(due string, n int) {
	f.t.Helper()
	f.exec(`INSERT INTO {schema}.consumer_jobs (queue, body, due_at, reviewed) SELECT $1, convert_to(n::text, 'UTF8'), `+due+`, true
		FROM generate_series(1, $2::int) n`, f.binding.Queue, n)
}

// openTx is a transaction of an application.
type openTx struct {
	pgx.Tx
	f *fixture
}

func (f *fixture) begin() openTx {
	f.t.Helper()
	tx, err := f.db.Pool().Begin(f.t.Context())
	testenv.Must(f.t, err)
	f.t.Cleanup(func() { _ = tx.Rollback(context.Background()) }) // it may have ended
	return openTx{Tx: tx, f: f}
}

func (tx openTx) exec(sql string, args ...any) {
	tx.f.t.Helper()
	_, err := tx.Exec(tx.f.t.Context(), tx.f.db.Qualify(sql), args...)
	testenv.Must(tx.f.t, err)
}

func (tx openTx) insert(body string) {
	tx.f.t.Helper()
	tx.exec(`INSERT INTO {schema}.consumer_jobs (queue, body) VALUES ($1, convert_to($2, 'UTF8'))`, tx.f.binding.Queue, body)
}

func (tx openTx) commit()   { testenv.Must(tx.f.t, tx.Commit(tx.f.t.Context())) }
func (tx openTx) rollback() { testenv.Must(tx.f.t, tx.Rollback(tx.f.t.Context())) }

// worker is a source, and what it has reported.
type worker struct {
	*consume.Source
	driver *Driver
	t      *testing.T

	notes     sync.Mutex
	status    core.Status
	recovered int
}

func (f *fixture) worker(d core.Driver) *worker {
	f.t.Helper()
	w := &worker{t: f.t}
	switch d := d.(type) {
	case *Driver:
		w.driver = d
	case proxied:
		w.driver = d.Driver
	}
	s, err := d.OpenSource(f.t.Context(), f.binding, w)
	testenv.Must(f.t, err)
	closeAtEnd(f.t, s)
	w.Source = s.(*consume.Source)
	return w
}

func (w *worker) State(status core.Status) {
	w.notes.Lock()
	defer w.notes.Unlock()
	w.status = status
}

func (w *worker) Event(event *core.Event) {
	w.notes.Lock()
	defer w.notes.Unlock()
	if event.Kind == core.EventRedelivered {
		w.recovered += event.N
	}
}

func (w *worker) Revoking([]core.Lane, time.Time) <-chan struct{} { return nil }

func (w *worker) reported() (status core.Status, recovered int) {
	w.notes.Lock()
	defer w.notes.Unlock()
	return w.status, w.recovered
}

func (w *worker) awaitStatus(what string, matches func(core.Status) bool) {
	w.t.Helper()
	await(w.t, "the worker is "+what, func() bool {
		status, _ := w.reported()
		return matches(status)
	})
}

// receive returns n deliveries. Like the engine, it retries after errors.
func (w *worker) receive(n int) (all []*core.Delivery) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	var lastErr error
	for len(all) < n {
		if ctx.Err() != nil {
			w.t.Fatalf("received %d of %d jobs; last error: %v", len(all), n, lastErr)
		}
		deliveries, err := w.Receive(ctx, n-len(all))
		if err != nil {
			lastErr = err
			time.Sleep(20 * time.Millisecond)
		}
		all = append(all, deliveries...)
	}
	return all
}

// receiveWhenIdle returns the delivery of a Receive that is waiting when act runs.
func (w *worker) receiveWhenIdle(act func()) *core.Delivery {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	received := make(chan []*core.Delivery, 1)
	go func() {
		deliveries, _ := w.Receive(ctx, 1)
		received <- deliveries
	}()
	await(w.t, "the worker is idle", w.Idle.Load)
	act()
	deliveries := <-received
	if len(deliveries) != 1 {
		w.t.Fatal("the idle worker has not received the job")
	}
	return deliveries[0]
}

// rescan makes one claim from the front of the queue.
func (w *worker) rescan(limit int) []*core.Delivery {
	w.t.Helper()
	w.Cursor.Rewind()
	deliveries, _, err := w.Claim(w.t.Context(), limit)
	testenv.Must(w.t, err)
	return deliveries
}

func (w *worker) results(batch ...core.Settlement) []error {
	errs := make([]error, len(batch))
	var all sync.WaitGroup
	all.Add(len(batch))
	w.Settle(slices.Clone(batch), func(i int, err error) {
		errs[i] = err
		all.Done()
	})
	all.Wait()
	return errs
}

func (w *worker) apply(batch ...core.Settlement) {
	w.t.Helper()
	for _, err := range w.results(batch...) {
		testenv.Must(w.t, err)
	}
}

func done(deliveries ...*core.Delivery) []core.Settlement {
	batch := make([]core.Settlement, len(deliveries))
	for i, d := range deliveries {
		batch[i] = core.Settlement{D: d, Verdict: core.VerdictDone}
	}
	return batch
}

func dead(d *core.Delivery, text string) core.Settlement {
	record := &core.DeadRecord{Error: text, Reason: jobrun.ReasonFailed, At: time.Now()}
	record.Job, _ = core.Decode(d.Body)
	if record.Job == nil {
		record.Raw = d.Body
	}
	return core.Settlement{D: d, Verdict: core.VerdictDead, Dead: record}
}

func envelope(id, meta string) string {
	return `{"jobId":"` + id + `","jobType":"test","payload":{},"meta":{` + meta + `}}`
}

// nameOf returns a job's id, or the body of any other message.
func nameOf(body []byte) string {
	job, err := core.Decode(body)
	if err != nil {
		return string(body)
	}
	return job.ID
}

func checkNames(t testing.TB, deliveries []*core.Delivery, want ...string) {
	t.Helper()
	got := make([]string, len(deliveries))
	for i, d := range deliveries {
		got[i] = nameOf(d.Body)
	}
	if !slices.Equal(got, want) {
		t.Errorf("received %q, want %q", got, want)
	}
}

func checkCrashes(t testing.TB, deliveries []*core.Delivery, want int) {
	t.Helper()
	for _, d := range deliveries {
		if d.Found != (core.Count{N: want, Exact: true}) {
			t.Errorf("%s has the crash count %+v, want exactly %d", nameOf(d.Body), d.Found, want)
		}
	}
}

func isClosed(c <-chan struct{}) func() bool {
	return func() bool {
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
}
