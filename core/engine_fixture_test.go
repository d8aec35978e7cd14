package core_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// fixture runs engines on one queue of an in-memory broker, in virtual time, and records their
// events.
type fixture struct {
	*testing.T
	m        *drivertest.Memory
	pub      core.PublishPort
	mu       sync.Mutex
	recorded []core.Event
	logged   []string
}

const queue = "orders"

// onEveryBroker runs a test in a bubble of its own for every shape of broker.
func onEveryBroker(t *testing.T, test func(s *fixture)) {
	t.Helper()
	onBrokers(t, drivertest.Shapes(), test)
}

func onBrokers(t *testing.T, shapes []drivertest.Shape, test func(s *fixture)) {
	t.Helper()
	t.Parallel()
	for _, shape := range shapes {
		t.Run(shape.Name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(newFixture(t, shape)) })
		})
	}
}

// onBroker runs a test on one shape only, where the others make no difference.
func onBroker(t *testing.T, shape drivertest.Shape, test func(s *fixture)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(newFixture(t, shape)) })
}

func newFixture(t *testing.T, shape drivertest.Shape) *fixture {
	s := &fixture{T: t, m: drivertest.NewMemory(shape)}
	pub, err := s.m.Open().OpenPublisher(t.Context(), core.Binding{Queue: queue, Priority: core.PriorityLevels})
	if err != nil {
		t.Fatal(err)
	}
	s.pub = pub
	return s
}

// push stores bodies as a foreign producer does.
func (s *fixture) push(bodies ...string) {
	for _, body := range bodies {
		s.m.Push(queue, []byte(body))
	}
}

// envelope is the text of a job with an id and a type.
func envelope(id, jobType string) string {
	return fmt.Sprintf(`{"v":1,"jobId":%q,"jobType":%q,"payload":{},"meta":{},"attempt":1,"maxAttempts":5,"createdAt":1720764000}`, id, jobType)
}

// pushJobs stores n jobs of a type: name-0, name-1, …
func (s *fixture) pushJobs(n int, name, jobType string) {
	for i := range n {
		s.push(envelope(fmt.Sprintf("%s-%d", name, i), jobType))
	}
}

// engine is one engine that runs until the test ends.
type engine struct {
	*core.Engine
	s     *fixture
	d     *drivertest.MemoryDriver
	stop  context.CancelFunc
	ended chan struct{}
	err   error
}

// registry makes a view of handlers by type.
func (s *fixture) registry(hs map[string]core.Handler, mw ...core.Middleware) *core.RegistryView {
	s.Helper()
	reg := core.NewRegistry()
	reg.Use(mw...)
	for pattern, h := range hs {
		if err := reg.Handle(pattern, h); err != nil {
			s.Fatal(err)
		}
	}
	view, err := reg.View(nil)
	if err != nil {
		s.Fatal(err)
	}
	return view
}

// start runs an engine as a process of its own. Retries take 100 ms, without
// jitter; at most three attempts.
func (s *fixture) start(hs map[string]core.Handler, adjust ...func(*core.EngineConfig)) *engine {
	s.Helper()
	e := &engine{s: s, d: s.m.Open(), ended: make(chan struct{})}
	cfg := core.EngineConfig{
		Transport: "memory", Driver: e.d, Handlers: s.registry(hs),
		Binding:   core.Binding{Process: "job", Queue: queue, Concurrency: 4, Logger: slog.New(slog.DiscardHandler)},
		Retry:     core.RetryPolicy{Type: core.RetryFixed, MaxAttempts: 3, BaseDelay: 100 * time.Millisecond},
		Listeners: []core.Listener{s.listen},
		Logger:    slog.New(logRecorder{s}),
	}
	for _, f := range adjust {
		f(&cfg)
	}
	var err error
	e.Engine, err = core.NewEngine(cfg)
	if err != nil {
		s.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	e.stop = stop
	go func() {
		defer close(e.ended)
		e.err = e.Run(ctx)
	}()
	s.Cleanup(func() {
		e.Abort()
		e.stop()
		<-e.ended
	})
	return e
}

// drain shuts down gracefully and returns Run's error.
func (e *engine) drain() error {
	e.stop()
	<-e.ended
	return e.err
}

// crash simulates a killed process.
func (e *engine) crash() {
	e.d.Crash()
	e.Abort()
	<-e.ended
}

func failUnregistered(c *core.EngineConfig) { c.FailUnregistered = true }

func (s *fixture) listen(ev *core.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := *ev
	if ev.Job != nil {
		job := *ev.Job
		kept.Job = &job
	}
	s.recorded = append(s.recorded, kept)
}

// logRecorder records the engine's log messages, and fails the test if the engine reports a defect.
type logRecorder struct{ s *fixture }

func (logRecorder) Enabled(context.Context, slog.Level) bool { return true }
func (r logRecorder) WithAttrs([]slog.Attr) slog.Handler     { return r }
func (r logRecorder) WithGroup(string) slog.Handler          { return r }

func (r logRecorder) Handle(_ context.Context, record slog.Record) error {
	if record.Message == "engine.defect" {
		r.s.Errorf("the engine logged %v", record)
	}
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	r.s.logged = append(r.s.logged, record.Message)
	return nil
}

// logs counts the log lines with a message.
func (s *fixture) logs(message string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(s.logged), func(m string) bool { return m != message }))
}

// events returns the recorded events of one kind.
func (s *fixture) events(kind core.EventKind) []core.Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.recorded), func(ev core.Event) bool { return ev.Kind != kind })
}

// outcomes lists how a job's runs ended.
func (s *fixture) outcomes(id string) []core.Outcome {
	var out []core.Outcome
	for _, ev := range s.events(eventkind.Finished) {
		if ev.Job != nil && ev.Job.ID == id {
			out = append(out, ev.Outcome)
		}
	}
	return out
}

func (s *fixture) wantOutcomes(id string, want ...core.Outcome) {
	s.Helper()
	if got := s.outcomes(id); !slices.Equal(got, want) {
		s.Errorf("job %s had outcomes %v, want %v", id, got, want)
	}
}

// dead finds the dead letter of a job.
func (s *fixture) dead(id string) core.DeadRecord {
	s.Helper()
	for _, r := range s.m.Held(queue).Dead {
		if r.Job != nil && r.Job.ID == id {
			return r
		}
	}
	s.Fatalf("there is no dead letter of job %s", id)
	return core.DeadRecord{}
}

// pass advances virtual time and waits until all goroutines are blocked.
func (s *fixture) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// want compares a number.
func (s *fixture) want(what string, got, want int) {
	s.Helper()
	if got != want {
		s.Errorf("%s: %d, want %d", what, got, want)
	}
}

// work is a handler that takes a while and ends early with its context.
func work(d time.Duration) core.Handler {
	return func(ctx context.Context, _ *core.Job) error {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(d):
			return nil
		}
	}
}

func succeed(context.Context, *core.Job) error { return nil }

// wrappingDriver replaces the sources of a driver.
type wrappingDriver struct {
	core.Driver
	wrap func(core.Source) core.Source
}

func (d wrappingDriver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	source, err := d.Driver.OpenSource(ctx, b, n)
	if err != nil {
		return nil, err
	}
	return d.wrap(source), nil
}

// wrapSource gives an engine's source other optional interfaces.
func wrapSource(wrap func(core.Source) core.Source) func(*core.EngineConfig) {
	return func(c *core.EngineConfig) { c.Driver = wrappingDriver{Driver: c.Driver, wrap: wrap} }
}

// withMeta is the text of a job with the given members in its meta.
func withMeta(id, jobType, members string) string {
	return fmt.Sprintf(`{"jobId":%q,"jobType":%q,"payload":{},"meta":{%s}}`, id, jobType, members)
}

// pushKeyed stores jobs that share an ordering key.
func (s *fixture) pushKeyed(key, jobType string, ids ...string) {
	s.Helper()
	for _, id := range ids {
		errs := s.pub.Publish(s.Context(), []core.Message{{ID: id, Key: key, Body: []byte(envelope(id, jobType))}})
		if errs != nil {
			s.Fatal(errs)
		}
	}
}

// wantStarts checks the ids of the jobs that have started, in their order.
func (s *fixture) wantStarts(want ...string) {
	s.Helper()
	var got []string
	for _, ev := range s.events(eventkind.Started) {
		got = append(got, ev.Job.ID)
	}
	if !slices.Equal(got, want) {
		s.Errorf("started %v, want %v", got, want)
	}
}

func orderedByKey(c *core.EngineConfig) { c.Binding.Ordering = core.OrderingKey }
