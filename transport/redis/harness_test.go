package redis

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// After an outage, go-redis's redial goroutine outlives its client by up to a second.
func TestMain(m *testing.M) {
	testserver.WaitInParallel(4)
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/redis/go-redis/v9/internal/pool.(*ConnPool).tryDial"))
}

// waitTimeout bounds every wait for something that should happen.
const waitTimeout = 20 * time.Second

// quick are options that make leases and the pauses between reclaims short enough for tests.
var quick = Options{Lease: time.Second, Sweep: 200 * time.Millisecond, Block: 500 * time.Millisecond, DelayPoll: 200 * time.Millisecond}

// fixture is a Redis server with one queue, and a client that bypasses the driver.
type fixture struct {
	*testing.T
	server *testredis.Server
	raw    *goredis.Client
	keys   *keyspace.Keys
	url    string // through a proxy, where a test wants one
}

const queue = "orders"

func newFixture(t *testing.T, serverArgs ...string) *fixture {
	t.Helper()
	return fixtureOn(t, testredis.Start(t, serverArgs...))
}

func fixtureOn(t *testing.T, server *testredis.Server) *fixture {
	return &fixture{T: t, server: server, raw: server.Client(), keys: newKeys(binding(), Options{}.withDefaults()), url: server.URL()}
}

func (w *fixture) driver(o Options) *Driver {
	w.Helper()
	d, err := Open(w.url, o)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { d.Close(context.Background()) })
	return d
}

func binding(change ...func(*core.Binding)) core.Binding {
	b := core.Binding{Process: "job", Queue: queue, Concurrency: 8, Logger: slog.New(slog.DiscardHandler)}
	for _, c := range change {
		c(&b)
	}
	return b
}

// open opens a source that is closed with the test.
func (w *fixture) open(o Options, change ...func(*core.Binding)) (*source, *recorder) {
	w.Helper()
	n := &recorder{}
	src, err := w.driver(o).OpenSource(w.Context(), binding(change...), n)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		src.Close(ctx)
	})
	return src.(*source), n
}

// recorder records the notices of a source.
type recorder struct {
	mu     sync.Mutex
	status core.Status
	events []core.Event
}

func (e *recorder) State(s core.Status) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.status = s
}

func (e *recorder) Event(ev *core.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.events = append(e.events, *ev)
}

func (e *recorder) Revoking([]core.Lane, time.Time) <-chan struct{} { return nil }

func (e *recorder) now() core.Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.status
}

func (e *recorder) of(kind core.EventKind) []core.Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(func(yield func(core.Event) bool) {
		for _, ev := range e.events {
			if ev.Kind == kind && !yield(ev) {
				return
			}
		}
	})
}

// eventually polls until check returns true.
func (w *fixture) eventually(what string, check func() bool) {
	w.Helper()
	deadline := time.Now().Add(waitTimeout)
	for !check() {
		if time.Now().After(deadline) {
			w.Fatalf("not within %s: %s", waitTimeout, what)
		}
		<-time.After(2 * time.Millisecond)
	}
}

// job is an envelope with this id.
func job(id string) string {
	return fmt.Sprintf(`{"v":1,"jobId":%q,"jobType":"t","payload":{"n":9007199254740993},"meta":{},"attempt":1,"maxAttempts":5,"createdAt":1720764000}`, id)
}

func jobs(n int) []any {
	out := make([]any, n)
	for i := range out {
		out[i] = job(fmt.Sprintf("j%05d", i))
	}
	return out
}

// push puts bodies into ready as any producer does.
func (w *fixture) push(bodies ...any) {
	w.Helper()
	for part := range slices.Chunk(bodies, 1000) {
		if err := w.raw.LPush(w.Context(), w.keys.Ready, part...).Err(); err != nil {
			w.Fatal(err)
		}
	}
}

// list is a list's content, next to run first.
func (w *fixture) list(key string) []string {
	w.Helper()
	out, err := w.raw.LRange(context.Background(), key, 0, -1).Result()
	if err != nil {
		w.Fatal(err)
	}
	slices.Reverse(out)
	return out
}

// processing returns the contents of all processing lists.
func (w *fixture) processing() []string {
	w.Helper()
	keys, err := w.raw.Keys(context.Background(), w.keys.Processing+"*").Result()
	if err != nil {
		w.Fatal(err)
	}
	var out []string
	for _, k := range keys {
		out = append(out, w.list(k)...)
	}
	return out
}

// drained reports whether no job is left. It uses a single KEYS call, because jobs could move
// between two calls. Empty lists have no key.
func (w *fixture) drained() bool {
	w.Helper()
	keys, err := w.raw.Keys(context.Background(), "*").Result()
	if err != nil {
		w.Fatal(err)
	}
	return !slices.ContainsFunc(keys, func(key string) bool {
		return key == w.keys.Delay || strings.HasPrefix(key, w.keys.Processing) || slices.Contains(w.keys.Lists, key)
	})
}

func (w *fixture) delayed() int64 {
	w.Helper()
	n, err := w.raw.ZCard(context.Background(), w.keys.Delay).Result()
	if err != nil {
		w.Fatal(err)
	}
	return n
}

func (w *fixture) receive(s *source, n int) []*core.Delivery {
	w.Helper()
	return sourcetest.Receive(w, s, n, waitTimeout)
}

func (w *fixture) settle(s *source, batch ...core.Settlement) []error {
	w.Helper()
	return sourcetest.Settle(s, batch...)
}

// settleAll settles deliveries alike and fails the test on any error.
func (w *fixture) settleAll(s *source, v core.Verdict, ds ...*core.Delivery) {
	w.Helper()
	sourcetest.MustSettle(w, s, v, ds...)
}

func (w *fixture) close(s *source) {
	w.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := s.Close(ctx); err != nil {
		w.Fatalf("close: %v", err)
	}
}

func bodies(ds []*core.Delivery) []string {
	out := make([]string, len(ds))
	for i, d := range ds {
		out[i] = string(d.Body)
	}
	return out
}

func texts(list []any) []string {
	out := make([]string, len(list))
	for i, v := range list {
		out[i] = v.(string)
	}
	return out
}

// wantKeys fails unless exactly these keys exist.
func (w *fixture) wantKeys(want ...string) {
	w.Helper()
	got, err := w.raw.Keys(context.Background(), "*").Result()
	if err != nil {
		w.Fatal(err)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		w.Fatalf("keys are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
