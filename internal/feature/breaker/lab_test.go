package breaker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
	"github.com/goconsumer/consumer/internal/feature/waiting"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const (
	slots    = 4
	interval = 5 * time.Second
	runTime  = 20 * time.Millisecond
)

var errDown = errors.New("503 from the endpoint")

// lab has hosts whose jobs call an endpoint, on the virtual clock. Jobs of the type "call" fail while it
// is down, "bad" jobs always fail, and "other" jobs succeed.
type lab struct {
	*sim.World
	t        *testing.T
	broker   *drivertest.Memory
	client   *sim.Service
	registry *core.Registry
	down     atomic.Bool
	// handle replaces the result of a job, if it is set before the first host starts.
	handle func(context.Context, *core.Job) error

	mu        sync.Mutex
	runs      []run
	published int
}

type run struct {
	id, kind, key string
	attempt       int
	at            time.Time
	failed        bool
}

// simulate runs a test whose process has the given keys.
func simulate(t *testing.T, shape drivertest.Shape, keys string, test func(*testing.T, *lab)) {
	t.Parallel()
	sim.Run(t, func(t *testing.T, w *sim.World) {
		sim.SkipToPresent()
		l := &lab{World: w, t: t, broker: w.AddBroker("broker", shape), registry: core.NewRegistry()}
		w.Features = []sim.Feature{sim.With(New), sim.With(ratelimit.Attachment, keylimit.New), sim.With(waiting.New)}
		w.Config = fmt.Sprintf("transports: {broker: {url: 'memory://broker'}}\nstate: {store: memory}\ndefaults: {retry: {max_attempts: 5}}\n"+
			"processes:\n  p: {transport: broker, queue: q, concurrency: %d, %s}\n", slots, keys)
		testenv.Must(t, l.registry.Handle("*", l.run))
		l.client = w.OpenForTest(sim.Program{Role: host.RoleClient})
		test(t, l)
	})
}

func simulateByType(t *testing.T, test func(*testing.T, *lab)) {
	simulate(t, drivertest.Republishing(), "ordering: none, circuit_breaker: {by: type}", test)
}

func (l *lab) run(ctx context.Context, job *core.Job) (err error) {
	l.mu.Lock()
	i := len(l.runs)
	l.runs = append(l.runs, run{id: job.ID, kind: job.Type, key: job.Meta.PartitionKey(), attempt: job.Attempt, at: time.Now(), failed: true})
	l.mu.Unlock()
	time.Sleep(runTime)
	switch {
	case l.handle != nil:
		err = l.handle(ctx, job)
	case job.Type == "bad" || job.Meta.String("bad") != "" || (job.Type == "call" && l.down.Load()):
		err = errDown
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs[i].failed = err != nil
	return err
}

func (l *lab) start() *sim.Host { return l.Start(sim.Program{Registry: l.registry}) }

// publish publishes n jobs, whose ids sort in that order. meta has names and values in turn.
func (l *lab) publish(kind string, n int, meta ...string) {
	l.t.Helper()
	for range n {
		job, err := core.NewJob(kind, nil)
		testenv.Must(l.t, err)
		l.published++
		job.ID = fmt.Sprintf("%s-%06d", kind, l.published)
		for pair := range slices.Chunk(meta, 2) {
			testenv.Must(l.t, job.Meta.Set(pair[0], pair[1]))
		}
		testenv.Must(l.t, errors.Join(l.client.Publishers.Publish(l.t.Context(), "p", []core.Outgoing{{Job: job}})...))
	}
}

// flow publishes 20 jobs a second of each kind.
func (l *lab) flow(d time.Duration, kinds ...string) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for _, kind := range kinds {
			l.publish(kind, 1)
		}
	}
}

// since returns the runs of a kind that have started since a time.
func (l *lab) since(start time.Time, kind string) []run {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.runs), func(r run) bool { return r.kind != kind || r.at.Before(start) })
}

// trip makes the breaker of "call" open, and leaves a backlog.
func (l *lab) trip() {
	l.t.Helper()
	l.down.Store(true)
	l.publish("call", 40)
	sim.Advance(time.Second)
	l.wantBreakers("call open failures")
}

func (l *lab) wantBreakers(want ...string) []Status {
	l.t.Helper()
	all, err := sim.Part[*Breakers](l.client).List(l.t.Context(), "p")
	testenv.Must(l.t, err)
	var got []string
	for _, s := range all {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s", s.Key, s.State, s.Cause)))
	}
	if !slices.Equal(got, want) {
		l.t.Fatalf("the breakers are %q, want %q\n%s", got, want, &l.Log)
	}
	return all
}

// wantDrained advances the clock and checks that only the given number of jobs has not succeeded, all of them dead.
func (l *lab) wantDrained(after time.Duration, dead int) {
	l.t.Helper()
	sim.Advance(after)
	succeeded := map[string]bool{}
	l.mu.Lock()
	for _, r := range l.runs {
		if !r.failed {
			succeeded[r.id] = true
		}
	}
	l.mu.Unlock()
	held := l.broker.Held("q")
	if len(held.Dead) != dead || held.Waiting() > 0 || len(succeeded) != l.published-dead {
		l.t.Errorf("of %d jobs, %d have succeeded, %d are dead and %d are left; want %d dead", l.published, len(succeeded), len(held.Dead), held.Waiting(), dead)
	}
}

func (l *lab) change(action func(*Breakers, context.Context, Change) (Status, error), key string, d time.Duration) {
	l.t.Helper()
	_, err := action(sim.Part[*Breakers](l.client), l.t.Context(), Change{Process: "p", Key: &key, For: d, Note: "a note"})
	testenv.Must(l.t, err)
	sim.Advance(2 * syncInterval)
}
