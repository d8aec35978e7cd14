package consumertest

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
)

// Run calls register with a new worker, and runs one job on it until the job succeeds, is
// discarded or becomes a dead letter. Jobs that the handler publishes are recorded and do
// not run. Pass [Config], or the consumer.WithQueue options that production uses.
//
// An event of a topic runs in each of its subscribers; see Result.Subscribers.
//
// Delays, bulk waits, rate limits and concurrency limits are skipped. The clock is real, so the handler
// may use databases and HTTP servers. To test a timeout without waiting, call Run inside synctest.Test.
//
// A handler that reads or adds workflow steps needs [RunStep].
//
// Run fails the test if the setup is invalid, or if the job has not ended after 10,000 runs.
func Run[P any](t testing.TB, register func(*consumer.Worker), job consumer.Definition[P], payload P, options ...consumer.Option) *Result {
	t.Helper()
	return RunBulk(t, register, job, []P{payload}, options...)[0]
}

// RunBulk is [Run] for several jobs, with a result for each. A bulk handler gets them in one call,
// up to its Size. The results share one Published.
func RunBulk[P any](t testing.TB, register func(*consumer.Worker), job consumer.Definition[P], payloads []P, options ...consumer.Option) []*Result {
	t.Helper()
	if len(payloads) == 0 {
		t.Fatal("consumertest: RunBulk needs at least one payload")
	}
	return runJobs(t, register, job, payloads, core.Checkpoint{}, options)
}

// runJobs is RunBulk for jobs that start from a checkpoint.
func runJobs[P any](t testing.TB, register func(*consumer.Worker), job consumer.Definition[P], payloads []P, start core.Checkpoint, options []consumer.Option) []*Result {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	worker, recorder := newWorker(t, job.Queue(), options)
	subscribers := subscribersOf(t, worker, job.Queue())
	events := newCollector(worker, len(payloads)*len(subscribers), stop)
	events.keyOf = func(process string, job *core.Job) string { return process + " " + job.ID }
	register(worker)
	skipBulkWaits(worker, len(payloads))

	results := make([]*Result, len(payloads))
	for i, payload := range payloads {
		id, err := job.Publish(context.WithValue(ctx, underTest{}, start), worker.Client(), payload, consumer.Delay(0))
		if err != nil {
			t.Fatalf("consumertest: %v", err)
		}
		results[i] = &Result{Published: recorder, Subscribers: map[string]*Result{}}
		for _, process := range subscribers {
			key := events.keyOf(process, &core.Job{ID: id})
			if events.results[key] != nil {
				t.Fatalf("consumertest: two jobs have the id %s: remove consumer.ID from the definition", id)
			}
			events.results[key] = &Result{Published: recorder}
			results[i].Subscribers[process] = events.results[key]
		}
	}
	runToEnd(ctx, t, worker, events)
	for i, result := range results {
		if own, isQueue := result.Subscribers[job.Queue()]; isQueue {
			results[i] = own
		} else {
			result.sumUp(subscribers)
		}
	}
	return results
}

// subscribersOf returns the processes of a topic, or else the queue itself.
func subscribersOf(t testing.TB, worker *consumer.Worker, queue string) []string {
	t.Helper()
	service, _ := wiring.ServiceOf(worker.Client()) // newWorker has checked it.
	topic := service.Config().Topic(queue)
	if topic == nil {
		return []string{queue}
	}
	if len(topic.Topic.Processes) == 0 {
		t.Fatalf("consumertest: topic %s lists no subscriber, so no handler would run", queue)
	}
	return topic.Topic.Processes
}

// runToEnd runs the worker until the collector has ended ctx.
func runToEnd(ctx context.Context, t testing.TB, worker *consumer.Worker, events *collector) {
	t.Helper()
	err := worker.Run(ctx)
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	err = events.unfinished()
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
}

// bulkWait is the wait of a batch that cannot fill, such as one of retried jobs.
const bulkWait = 100 * time.Millisecond

// skipBulkWaits lets a batch start once it has all the jobs of the test.
func skipBulkWaits(worker *consumer.Worker, jobs int) {
	handlers.Of(worker).Register(func(r *core.Registry) error {
		r.AdjustBulk(func(options core.BulkOptions) core.BulkOptions {
			return core.BulkOptions{Size: min(options.Size, jobs), Wait: bulkWait}
		})
		return nil
	})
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

// unreached is a limit that no test reaches.
const unreached = 100_000

func newWorker(t testing.TB, queue string, options []consumer.Option) (*consumer.Worker, *Recorder) {
	t.Helper()
	d := &driver{recorder: &Recorder{t: t}, broker: drivertest.NewMemory(drivertest.Shape{Priority: true})}
	worker := consumer.NewWorker(d, queue, withDefaults(t, options)...)
	service, err := wiring.ServiceOf(worker.Client())
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	t.Cleanup(service.Close)
	worker.Client().Use(d.recorder.keepOriginals)
	handlers.Of(worker).AllowUnreachable = true
	handlers.Of(worker).CatchAll = defaultQueue
	d.config = service.Config()
	for _, process := range d.config.Processes { // no engine has started yet
		// The limits stay, so that a handler can set those of a key.
		if process.RateLimit.Limit > 0 {
			process.RateLimit = config.RateLimit{Limit: unreached, Per: time.Second, Burst: unreached, By: process.RateLimit.By}
		}
		if process.ConcurrencyLimit.Limit > 0 {
			process.ConcurrencyLimit.Limit = unreached
		}
		process.CircuitBreaker = config.CircuitBreaker{}
	}
	return worker, d.recorder
}
