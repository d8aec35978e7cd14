package features

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// simulation is a tracked worker for the queue play, with the broker and the stores in memory.
type simulation struct {
	*wired.World
	e2e.Producer
	broker   *drivertest.Memory
	registry *core.Registry
	options  []consumer.Option
	worker   *consumer.Worker
	store    tracking.Store
	starts   e2e.Ledger
	// handle gives the result of a run. The default is success.
	handle func(*core.Job) error

	trackingDown atomic.Bool
}

func simulate(t *testing.T, queue consumer.QueueConfig, test func(*testing.T, *simulation)) {
	t.Parallel()
	wired.Run(t, func(t *testing.T, w *wired.World) {
		s := &simulation{World: w, broker: w.AddBroker("broker", drivertest.Republishing()), registry: core.NewRegistry()}
		s.handle = func(*core.Job) error { return nil }
		s.store = recordstore.Intercept(w.Records, func(_ context.Context, call func() error) error {
			if s.trackingDown.Load() {
				return sim.ErrInjected
			}
			return call()
		})
		testenv.Must(t, s.registry.Handle("play.*", s.run))
		s.options = []consumer.Option{
			consumer.WithQueue("play", queue), consumer.WithHandlers(s.registry), consumer.WithMemoryState(),
			consumer.WithTracking(s.store, tracking.Options{}), consumer.WithLogger(slog.New(slog.DiscardHandler)),
		}
		s.Producer = e2e.NewProducer(t, consumer.NewClient(s.broker.Open(), s.options...))
		t.Cleanup(s.API.Close)
		test(t, s)
	})
}

func (s *simulation) run(_ context.Context, job *core.Job) error {
	s.starts.Add(e2e.Run{ID: job.ID, Attempt: job.Attempt, Start: time.Now().UnixMilli()})
	return s.handle(job)
}

// start runs a worker with an empty state store until the test ends.
func (s *simulation) start(options ...consumer.Option) {
	s.worker = consumer.NewWorker(s.broker.Open(), "play", slices.Concat(s.options, options)...)
	s.background(s.worker.Run)
}

// startOnSharedState runs a host with tracking and idempotency on the state store s.State.
func (s *simulation) startOnSharedState() {
	client, err := wiring.ServiceOf(s.API)
	testenv.Must(s.T, err)
	cfg := client.Config()
	service := s.OpenForTest(sim.Program{
		Role: host.RoleHost, Registry: s.registry, Config: cfg,
		Drivers:  map[string]core.Driver{cfg.Process("play").Transport: s.broker.Open()},
		Features: wired.Named("reconcile", "tracking", "idempotency", "fleet"),
	})
	h, err := service.Runner.NewHost(cfg.Processes, host.RunOptions{})
	testenv.Must(s.T, err)
	s.background(h.Run)
}

func (s *simulation) background(run func(context.Context) error) {
	s.Go(run)
	synctest.Wait()
}

// wantAfter advances the clock and checks all starts so far.
func (s *simulation) wantAfter(d time.Duration, ids ...string) {
	s.T.Helper()
	time.Sleep(d)
	wantRuns(s.T, s.starts.All(), ids...)
}

func (s *simulation) wantEmptyQueue() {
	s.T.Helper()
	if left := s.broker.Held("play").IDs(); len(left) > 0 {
		s.T.Errorf("the broker still has %v", left)
	}
}
