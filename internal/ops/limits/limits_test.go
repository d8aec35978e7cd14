package limits_test

import (
	"context"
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
	"github.com/goconsumer/consumer/internal/ops/limits"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
)

// site is two hosts of the process p, and a client. A job's payload is its run time.
type site struct {
	*wired.World
	broker *drivertest.Memory
	client *wiring.Service
	pushed int

	mu               sync.Mutex
	running, started map[string]int // by tenant
}

func newSite(w *wired.World, settings string) *site {
	s := &site{World: w, broker: w.AddBroker("broker", drivertest.Republishing()), running: map[string]int{}, started: map[string]int{}}
	w.Features = wired.Named("key_limits", "concurrency_limit", "rate_limit", "fleet", "waiting")
	s.configure(settings)
	s.client = w.OpenForTest(sim.Program{})
	return s
}

func (s *site) configure(settings string) {
	s.Config = "transports: {broker: {url: 'memory://broker'}}\nstate: {store: memory}\n" +
		"processes: {p: {transport: broker, queue: p, concurrency: 20, handler_timeout: 1h, " + settings + "}}\n"
}

func (s *site) start() *wired.Host {
	registry := core.NewRegistry()
	testenv.Must(s.T, registry.Handle("job", func(ctx context.Context, job *core.Job) error {
		count := func(n int) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.running[job.KeyBy("tenant")] += n
			s.started[job.KeyBy("tenant")] += max(n, 0)
		}
		count(1)
		defer count(-1)
		takes, err := time.ParseDuration(job.Meta.Text("takes"))
		select {
		case <-time.After(takes):
		case <-ctx.Done():
		}
		return err
	}))
	return s.Start(sim.Program{Registry: registry})
}

// push takes the tenant as JSON.
func (s *site) push(n int, tenant string, takes time.Duration) {
	for range n {
		s.pushed++
		s.broker.Push("p", fmt.Appendf(nil, `{"jobId":"j%d","jobType":"job","payload":{},"meta":{"tenant":%s,"takes":"%s"}}`, s.pushed, tenant, takes))
	}
}

func (s *site) set(key string, v keylimit.Value) {
	s.T.Helper()
	testenv.Must(s.T, limits.Set(s.T.Context(), s.client.ForLimits(), "p", key, v))
}

func (s *site) want(after time.Duration, counts map[string]int, tenant string, want int) {
	s.T.Helper()
	sim.Advance(after)
	s.mu.Lock()
	defer s.mu.Unlock()
	if counts[tenant] != want {
		s.T.Fatalf("%.20s has %d jobs, want %d", tenant, counts[tenant], want)
	}
}

func TestAKeysConcurrencyRisesAndFallsOnAllHosts(t *testing.T) {
	t.Parallel()
	wired.RunOnEitherStore(t, func(t *testing.T, w *wired.World) {
		s := newSite(w, "concurrency_limit: {limit: 2, by: meta.tenant}")
		s.set("7", keylimit.Value{Concurrency: 4})
		s.start()
		s.start()
		s.push(6, "7", 20*time.Second)
		s.push(3, `"other"`, 20*time.Second)
		s.want(time.Second/2, s.running, "7", 4)
		s.want(0, s.running, "other", 2)
		s.set("other", keylimit.Value{Concurrency: 3})
		s.set("7", keylimit.Value{Concurrency: 1})
		s.want(2*time.Second, s.running, "other", 3)
		s.want(20*time.Second, s.running, "7", 1)
		testenv.Must(t, limits.Reset(t.Context(), s.client.ForLimits(), "p", "7"))
		s.want(2*time.Second, s.running, "7", 2)
	})
}

func TestAKeysRateAppliesToWaitingJobsAndOutlastsADeploy(t *testing.T) {
	t.Parallel()
	wired.RunOnEitherStore(t, func(t *testing.T, w *wired.World) {
		s := newSite(w, "rate_limit: {limit: 1, per: 50s, by: meta.tenant}")
		first := s.start()
		s.push(3, `"a"`, 0)
		s.push(3, `"b"`, 0)
		s.want(2*time.Second, s.started, "a", 1)
		s.set("a", keylimit.Value{Rate: 50})
		s.want(4*time.Second, s.started, "a", 3)
		s.want(0, s.started, "b", 1)

		// The key keeps its one job a second, whatever the new period.
		first.Stop()
		s.configure("rate_limit: {limit: 1000, per: 1s, by: tenant}")
		s.start()
		s.start()
		sim.Advance(30 * time.Second)
		s.push(4, `"a"`, 0)
		s.want(time.Second*3/2, s.started, "a", 5)
	})
}

func TestJobsCauseNoReadOfTheValues(t *testing.T) {
	t.Parallel()
	wired.Run(t, func(t *testing.T, w *wired.World) {
		w.State = sim.NewScriptStore()
		var reads atomic.Int64
		w.State.Intercept(func(_ context.Context, calls []state.Call, apply func() error) error {
			if len(calls) > 0 && strings.HasPrefix(calls[0].Key, "key_limits:") {
				reads.Add(1)
			}
			return apply()
		})
		s := newSite(w, "concurrency_limit: {limit: 2, by: meta.tenant}, rate_limit: {limit: 100, by: meta.tenant}")
		s.start()
		for range 100 {
			s.push(1, `"a"`, 0)
			sim.Advance(time.Second)
		}
		s.want(0, s.started, "a", 100)
		if reads.Load() != 1 {
			t.Errorf("the host has read the values %d times, want only at its start", reads.Load())
		}
	})
}

func TestTheListHasBusyKeysAndThenIdleOnesWithAValue(t *testing.T) {
	t.Parallel()
	wired.RunOnEitherStore(t, func(t *testing.T, w *wired.World) {
		s := newSite(w, "concurrency_limit: {limit: 2, by: meta.tenant}, rate_limit: {limit: 1000, burst: 9, by: meta.tenant}")
		long := strings.Repeat("k", 100)
		s.set(long+"1", keylimit.Value{Concurrency: 5})
		s.set("idle", keylimit.Value{Concurrency: 9, Rate: 6, Per: time.Minute})
		s.set("zz", keylimit.Value{Concurrency: 8})
		s.set("slow", keylimit.Value{Rate: 1, Per: 30 * time.Second})
		s.start()
		s.push(3, `"`+long+`2"`, time.Minute)
		s.push(2, `"slow"`, 0)
		sim.Advance(3 * time.Second)
		expect := func(q limits.Query, want ...string) {
			t.Helper()
			all, err := limits.List(t.Context(), s.client.ForLimits(), q)
			testenv.Must(t, err)
			var got []string
			for _, usage := range all {
				for _, k := range usage.Keys {
					got = append(got, fmt.Sprintf("%.4s %.4s %d/%g own=%t waiting=%d", usage.Kind, k.Key, k.Limit, k.PerSeconds, k.Own, k.Waiting))
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%+v lists %q, want %q", q, got, want)
			}
		}
		expect(limits.Query{Idle: 2}, "conc kkkk 2/0 own=false waiting=1", "conc idle 9/0 own=true waiting=0", "conc kkkk 5/0 own=true waiting=0",
			"rate slow 1/30 own=true waiting=1", "rate idle 6/60 own=true waiting=0")
		expect(limits.Query{Key: "zz"}, "conc zz 8/0 own=true waiting=0", "rate zz 1000/1 own=false waiting=0")
	})
}
