package connloss

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const runTime = 2 * time.Minute

// site has one long job, on a broker that takes every lost connection for a crash.
type site struct {
	*sim.World
	broker *drivertest.Memory
	// holder is the host that has started the job last.
	holder atomic.Pointer[worker]
	starts atomic.Int64
}

type worker struct {
	*sim.Host
	driver sim.Driver
	store  *sim.Store
}

func onSite(t *testing.T, test func(*testing.T, *site)) {
	t.Parallel()
	sim.RunOnEitherStore(t, func(t *testing.T, w *sim.World) {
		w.Config = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes: {p: {transport: broker, queue: p, concurrency: 20, handler_timeout: 1h}}`
		w.Features = []sim.Feature{sim.With(Attachment)}
		s := &site{World: w, broker: w.AddBroker("broker", shapes.UpperBound())}
		s.broker.Push("p", []byte(`{"v":1,"jobId":"job","jobType":"long","payload":{}}`))
		test(t, s)
	})
}

// work starts a host whose handler ignores its cancellation.
func (s *site) work(latency time.Duration) *worker {
	w := &worker{driver: sim.Connect(s.broker), store: s.State.Connect()}
	w.store.Latency = latency
	registry := core.NewRegistry()
	err := registry.Handle("long", func(context.Context, *core.Job) error {
		s.holder.Store(w)
		s.starts.Add(1)
		wait.Sleep(s.T.Context(), runTime)
		return nil
	})
	if err != nil {
		s.T.Fatal(err)
	}
	w.Host = s.Start(sim.Program{Registry: registry, Drivers: map[string]core.Driver{"broker": w.driver}, State: w.store})
	sim.Advance(3 * time.Second)
	return w
}

func (s *site) cut() {
	s.holder.Load().driver.Cut()
	sim.Advance(3 * time.Second)
}

func (s *site) kill() {
	w := s.holder.Load()
	w.store.Down.Store(true)
	w.driver.Crash()
	w.Shutdown()
	w.Manager().Abort()
	sim.Advance(time.Second)
}

func (s *site) wantSuspect(want bool) {
	s.T.Helper()
	isSuspect := s.Log.Count("job.suspect") > 0
	if isSuspect != want {
		s.T.Fatalf("a suspect after %d starts: %v", s.starts.Load(), isSuspect)
	}
}

func TestLostConnectionsAreNoCrashesAndLeaveNoKey(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.work(0)
		s.work(0)
		for range 12 {
			s.cut()
		}
		s.wantSuspect(false)
		sim.Advance(runTime)
		left := s.State.Snapshot()
		if s.starts.Load() != 13 || s.broker.Held("p").Waiting() > 0 || len(left) > 0 {
			t.Errorf("%d starts have left %v", s.starts.Load(), left)
		}
	})
}

func TestOnlyTheSecondCrashMakesASuspect(t *testing.T) {
	for name, cutsFirst := range map[string]bool{"a crash comes first": false, "a lost connection comes first": true} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(_ *testing.T, s *site) {
				s.work(0)
				if cutsFirst {
					s.cut()
					s.cut()
				}
				s.kill()
				s.work(0)
				s.cut()
				s.wantSuspect(false)
				s.kill()
				s.work(0)
				s.wantSuspect(true)
			})
		})
	}
}

func TestAHostHasTimeToReportItsLoss(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.work(0)
		s.kill()
		s.work(reportTime / 2)
		quick := s.work(0)
		s.cut()
		s.wantSuspect(false)
		if s.holder.Load() != quick {
			t.Error("the job has not passed to the other host")
		}
	})
}

func TestAPoisonJobDiesAsSoonAsWithoutTheFeature(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		const runs = 8
		for range runs {
			s.work(0)
			s.kill()
		}
		s.work(0)
		dead := s.broker.Held("p").Dead
		if len(dead) != 1 || s.starts.Load() != runs {
			t.Errorf("%d dead letters after %d starts", len(dead), s.starts.Load())
		}
	})
}

func TestTheBrokersCountStandsWhileTheStoreIsDown(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.work(0).store.Down.Store(true)
		s.cut()
		s.wantSuspect(false)
		s.cut()
		s.wantSuspect(true)
	})
}

func TestAFirstDeliveryMakesNoCall(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		w := s.work(0)
		sim.Advance(runTime)
		if w.store.Calls.Load() > 0 || s.broker.Held("p").Waiting() > 0 {
			t.Errorf("%d calls for %d starts", w.store.Calls.Load(), s.starts.Load())
		}
	})
}

func TestOnlyAStoreThatHostsShareGivesACrashCounter(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		for name, edit := range map[string]func(*config.Config){
			"no store":       func(cfg *config.Config) { cfg.State = nil },
			"its own memory": func(cfg *config.Config) { cfg.State.Transport = "" },
		} {
			attachment, err := sim.With(Attachment)(s.OpenForTest(sim.Program{Edit: edit}))
			if err != nil || attachment.Extend(new(config.Process)).Witness != nil {
				t.Errorf("a host with %s has a crash counter, or an error: %v", name, err)
			}
		}
	})
}

// timeTakes returns a function that passes a message with one crash to a crash counter, requeues it, and says how long that took.
func (s *site) timeTakes(backend *sim.Store) func(message string, tolerated int) time.Duration {
	store, err := s.OpenForTest(sim.Program{State: backend}).Stores.State()
	if err != nil {
		s.T.Fatal(err)
	}
	w := newCrashCounter(store, "p")
	return func(message string, tolerated int) time.Duration {
		began := time.Now()
		custody := &jobrun.Custody{Message: message, Crashes: 1, Tolerated: tolerated}
		w.Take(s.T.Context(), []*jobrun.Custody{custody})
		w.GiveUp(custody, false)
		return time.Since(began)
	}
}

func TestOnlyANewCountWithConsequencesWaitsForReports(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		take := s.timeTakes(s.State.Connect())
		got := [4]time.Duration{take("a", 1), take("a", 0), take("b", 0), take("a", 0)}
		if got != [4]time.Duration{0, reportTime, reportTime, 0} {
			t.Errorf("a tolerated, two new and a confirmed count have waited for %v", got)
		}
	})
}

func TestASilentStoreDelaysOnlyTheFirstMessage(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		silent := s.State.Connect()
		silent.Intercept(func(ctx context.Context, _ []state.Call, _ func() error) error {
			<-ctx.Done()
			return ctx.Err()
		})
		take := s.timeTakes(silent)
		first := take("a", 0)
		second := take("b", 0)
		if first == 0 || second > 0 {
			t.Errorf("the messages have waited for %s and %s", first, second)
		}
	})
}
