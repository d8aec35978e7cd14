package features

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

var errInjected = errors.New("injected")

// debounceSimulation has a client and any number of hosts for the process p. The payload of a job says what
// its handler does: ok, slow (10 s), retry (once, after a minute), defer (once), fail or discard.
type debounceSimulation struct {
	*wired.World
	broker *drivertest.Memory
	client *wiring.Service
	jobs   *manage.Jobs
	// confirming is called between the broker's storing a job and the client's learning of it.
	confirming func()

	mu      sync.Mutex
	started []string
}

func simulateDebounce(t *testing.T, name, processKeys string, test func(*testing.T, *debounceSimulation)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		wired.Run(t, func(t *testing.T, w *wired.World) {
			sim.SkipToPresent()
			s := &debounceSimulation{World: w, broker: w.AddBroker("broker", shapes.Leased())}
			w.Config = debounceConfig + cmp.Or(processKeys, "concurrency: 4")
			w.Features = append(wired.Named("reconcile", "tracking", "unique", "debounce"), sim.Extending(s.delayConfirmations))
			s.client = w.OpenForTest(sim.Program{})
			var err error
			s.jobs, err = manage.JobsOf(s.client.ForManage())
			testenv.Must(t, err)
			test(t, s)
		})
	})
}

// debounceConfig ends inside the process p.
const debounceConfig = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
tracking: {store: memory}
processes:
  p:
    transport: broker
    queue: p
    retry: {type: fixed, max_attempts: 3, base_delay: 1m, jitter: 0}
    `

func (s *debounceSimulation) delayConfirmations(*config.Process) core.Extension {
	return core.Extension{Publish: func(next core.PublishFunc) core.PublishFunc {
		return func(ctx context.Context, jobs []core.Outgoing) []error {
			errs := next(ctx, jobs)
			once := s.confirming
			if once != nil {
				s.confirming = nil
				once()
			}
			return errs
		}
	}}
}

// beforeLease calls f once, when a worker next asks for the lease of a key. Only that call has a shared argument.
func (s *debounceSimulation) beforeLease(f func()) {
	var called atomic.Bool
	s.State.Intercept(func(_ context.Context, calls []state.Call, apply func() error) error {
		if strings.HasPrefix(calls[0].Key, "debounce:") && len(calls[0].Shared) > 0 && !called.Swap(true) {
			f()
		}
		return apply()
	})
}

// work starts two hosts.
func (s *debounceSimulation) work() {
	s.startHost()
	s.startHost()
}

func (s *debounceSimulation) startHost() {
	registry := core.NewRegistry()
	testenv.Must(s.T, registry.Handle("*", s.handle))
	s.Start(sim.Program{Registry: registry})
}

func (s *debounceSimulation) handle(ctx context.Context, job *core.Job) error {
	s.mu.Lock()
	s.started = append(s.started, job.ID)
	s.mu.Unlock()
	var payload struct{ Does string }
	testenv.Must(s.T, json.Unmarshal(job.Payload, &payload))
	switch {
	case payload.Does == "slow":
		wait.Sleep(ctx, 10*time.Second)
	case payload.Does == "retry" && job.Attempt == 1:
		return errInjected
	case payload.Does == "defer" && job.Meta.Deferred() == 0:
		return jobresult.Defer(errInjected)
	case payload.Does == "fail":
		return core.Fail(errInjected)
	case payload.Does == "discard":
		return core.Discard(errInjected)
	}
	return nil
}

// after sleeps and then checks the ids of all runs so far.
func (s *debounceSimulation) after(d time.Duration, want ...string) {
	s.T.Helper()
	sim.Advance(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.started, want) {
		s.T.Fatalf("started %v, want %v", s.started, want)
	}
}

// job takes "id" or "id:what its handler does", and the members of meta. All jobs have one type, and so share their keys.
func (s *debounceSimulation) job(name, meta string) core.Outgoing {
	id, does, _ := strings.Cut(name, ":")
	job, err := core.Decode([]byte(`{"jobId":"` + id + `","jobType":"sync","payload":{"does":"` + does + `"},"meta":{` + meta + `}}`))
	testenv.Must(s.T, err)
	return core.Outgoing{Job: job}
}

func (s *debounceSimulation) send(jobs ...core.Outgoing) error {
	return errors.Join(s.client.Publishers.Publish(s.T.Context(), "p", jobs)...)
}

func (s *debounceSimulation) publish(meta string, names ...string) {
	s.T.Helper()
	for _, name := range names {
		testenv.Must(s.T, s.send(s.job(name, meta)))
	}
}

func (s *debounceSimulation) record(id string) tracking.Job {
	s.T.Helper()
	job, err := s.jobs.Get(s.T.Context(), id)
	testenv.Must(s.T, err)
	return job
}
