package consumertest

import (
	"context"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/handlers"
	"github.com/goconsumer/consumer/internal/host"
)

// Run calls register with a new worker, and runs one job on it until the job succeeds, is
// discarded or becomes a dead letter. Jobs that the handler publishes are recorded and do
// not run. Pass the consumer.WithQueue options that production uses.
//
// Delays, rate limits and concurrency limits are skipped. The clock is real, so the handler may use
// databases and HTTP servers. To test a timeout without waiting, call Run inside synctest.Test.
//
// Run fails the test if the setup is invalid, or if the job has not ended after 10,000 runs.
func Run[P any](t testing.TB, register func(*consumer.Worker), job consumer.Definition[P], payload P, options ...consumer.Option) *Result {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	worker, recorder := newWorker(t, job.Queue(), options)
	events := &collector{stop: stop, running: map[*core.Job]int{}, result: Result{Published: recorder}}
	handlers.Of(worker).Listeners = []core.Listener{events.listen}
	handlers.Of(worker).AllowUnreachable = true
	worker.Use(events.keepError)
	register(worker)

	if _, err := job.Publish(context.WithValue(ctx, underTest{}, true), worker.Client(), payload, consumer.Delay(0)); err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	if err := worker.Run(ctx); err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	if events.result.Outcome == "" {
		t.Fatalf("consumertest: the job has not ended after %d runs", len(events.result.Attempts))
	}
	return &events.result
}

// Registry returns the handlers of register for package core/coretest, which can inject
// crashes and broker errors.
func Registry(t testing.TB, register func(*consumer.Worker)) *core.Registry {
	t.Helper()
	worker, _ := newWorker(t, defaultQueue, nil)
	register(worker)
	set := handlers.Of(worker)
	set.Seal()
	if err := set.Err(); err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	return set.Registry
}

func newWorker(t testing.TB, queue string, options []consumer.Option) (*consumer.Worker, *Recorder) {
	t.Helper()
	d := &driver{recorder: &Recorder{t: t}, broker: drivertest.NewMemory(drivertest.Shape{Priority: true})}
	worker := consumer.NewWorker(d, queue, withDefaults(t, options)...)
	service, err := host.ServiceOf(worker.Client())
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	t.Cleanup(service.Close)
	d.config = service.Config()
	for _, process := range d.config.Processes { // no engine has started yet
		process.RateLimit, process.ConcurrencyLimit = config.RateLimit{}, config.ConcurrencyLimit{}
	}
	return worker, d.recorder
}
