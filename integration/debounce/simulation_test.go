// Package debounce tests debounce and unique until finished, on a virtual clock and on real brokers.
package debounce

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/debounce"
	trackingfeature "github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/wait"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

var errInjected = errors.New("injected")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// store is a state backend that can fail, hang and lose its keys.
type store struct {
	memory        atomic.Pointer[state.Memory]
	down, hanging atomic.Bool
	beforeLease   atomic.Pointer[func()] // is called once
}

func (s *store) Run(ctx context.Context, script *state.Script, calls []state.Call) ([]string, error) {
	if s.hanging.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if s.down.Load() {
		return nil, errInjected
	}
	if strings.HasSuffix(calls[0].Key, ":run") {
		if once := s.beforeLease.Swap(nil); once != nil {
			(*once)()
		}
	}
	return s.memory.Load().Run(ctx, script, calls)
}

func (*store) Close() error { return nil }

func (s *store) forget() { s.memory.Store(state.NewMemoryBackend()) }

// simulation has a client and any number of hosts for the process p. The type of a job says what
// its handler does: ok, slow (10 s), retry (once, after a minute), defer (once), fail or discard.
type simulation struct {
	t       *testing.T
	keys    string // of the process
	broker  *drivertest.Memory
	records tracking.Store
	store   store
	client  *host.Service
	jobs    *ops.Jobs
	// confirming is called between the broker's storing a job and the client's learning of it.
	confirming func()

	mu      sync.Mutex
	started []string
}

func simulate(t *testing.T, name, processKeys string, test func(*testing.T, *simulation)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(25 * 365 * 24 * time.Hour) // the clock starts in 2000, too early for plausible timestamps
			s := &simulation{t: t, keys: processKeys, broker: drivertest.NewMemory(drivertest.Leased()), records: tracking.NewMemoryStore()}
			s.store.forget()
			s.client = s.open(host.Options{})
			defer s.client.Close()
			var err error
			s.jobs, err = ops.JobsOf(s.client)
			must(t, err)
			test(t, s)
		})
	})
}

func (s *simulation) open(opts host.Options) *host.Service {
	opts.Transports = transport.Set{{Name: "memory", Schemes: []string{"memory"}}}
	cfg, err := config.Parse("consumer.yaml", []byte(`
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
tracking: {store: memory}
processes:
  p:
    transport: broker
    queue: p
    retry: {type: fixed, max_attempts: 3, base_delay: 1m, jitter: 0}
    `+cmp.Or(s.keys, "concurrency: 4")), config.Options{Transports: opts.Transports})
	must(s.t, err)
	cfg.Tracking.Store = s.records
	cfg.State.Transport = "shared" // an idle host does not poll a store that it takes for its own memory
	opts.Drivers, opts.StateBackend = map[string]core.Driver{"broker": s.broker.Open()}, &s.store
	opts.Logger = slog.New(slog.DiscardHandler)
	opts.Features = []host.Feature{trackingfeature.Feature, unique.Feature, debounce.Feature, s.delayConfirmations}
	service, err := host.Open(cfg, opts)
	must(s.t, err)
	return service
}

func (s *simulation) delayConfirmations(*host.Service) (host.Attachment, error) {
	return host.Attachment{Extend: func(*config.Process) core.Extension {
		return core.Extension{Publish: func(next core.PublishFunc) core.PublishFunc {
			return func(ctx context.Context, jobs []core.Outgoing) []error {
				errs := next(ctx, jobs)
				if once := s.confirming; once != nil {
					s.confirming = nil
					once()
				}
				return errs
			}
		}}
	}}, nil
}

// work starts two hosts.
func (s *simulation) work() {
	s.startHost()
	s.startHost()
}

func (s *simulation) startHost() {
	registry := core.NewRegistry()
	must(s.t, registry.Handle("*", s.handle))
	service := s.open(host.Options{Role: host.RoleHost, Registry: registry})
	h, err := service.NewHost(service.Config().Processes, host.RunOptions{})
	must(s.t, err)
	var running sync.WaitGroup
	running.Go(func() {
		defer service.Close()
		_ = h.Run(s.t.Context())
	})
	s.t.Cleanup(running.Wait)
}

func (s *simulation) handle(ctx context.Context, job *core.Job) error {
	s.mu.Lock()
	s.started = append(s.started, job.ID)
	s.mu.Unlock()
	switch {
	case job.Type == "slow":
		wait.Sleep(ctx, 10*time.Second)
	case job.Type == "retry" && job.Attempt == 1:
		return errInjected
	case job.Type == "defer" && job.Meta.Deferred() == 0:
		return core.Defer(errInjected)
	case job.Type == "fail":
		return core.Fail(errInjected)
	case job.Type == "discard":
		return core.Discard(errInjected)
	}
	return nil
}

// after sleeps and then checks the ids of all runs so far.
func (s *simulation) after(d time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.started, want) {
		s.t.Fatalf("started %v, want %v", s.started, want)
	}
}

// job takes "id" or "id:type", and the members of meta.
func (s *simulation) job(name, meta string) core.Outgoing {
	id, jobType, typed := strings.Cut(name, ":")
	if !typed {
		jobType = "ok"
	}
	job, err := core.Decode([]byte(`{"jobId":"` + id + `","jobType":"` + jobType + `","meta":{` + meta + `}}`))
	must(s.t, err)
	return core.Outgoing{Job: job}
}

func (s *simulation) send(jobs ...core.Outgoing) error {
	return errors.Join(s.client.Publish(s.t.Context(), "p", jobs)...)
}

func (s *simulation) publish(meta string, names ...string) {
	s.t.Helper()
	for _, name := range names {
		must(s.t, s.send(s.job(name, meta)))
	}
}

func (s *simulation) record(id string) tracking.Job {
	s.t.Helper()
	job, err := s.jobs.Get(s.t.Context(), id)
	must(s.t, err)
	return job
}
