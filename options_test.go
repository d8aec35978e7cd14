package consumer_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/behind"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/tracking"
)

// newWorker returns a worker of the queue "q" that has its broker and state in memory.
func newWorker(options ...consumer.Option) *consumer.Worker {
	options = append(options, consumer.WithMemoryState(), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	return consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "q", options...)
}

// start runs a worker in a synctest bubble until stop is called.
func start(t *testing.T, worker *consumer.Worker) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- worker.Run(ctx) }()
	synctest.Wait()
	return func() {
		cancel()
		testenv.Must(t, <-done)
	}
}

func TestHooksSurroundTheJobsOfAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var calls []string
		note := func(call string) {
			mu.Lock()
			defer mu.Unlock()
			calls = append(calls, call)
		}
		worker := newWorker(consumer.WithHooks(processes.Hooks{
			Init: func(_ context.Context, queue string) error {
				note("init " + queue)
				return nil
			},
			Drain:    func(queue string) { note("drain " + queue) },
			Shutdown: func(queue string) { note("shutdown " + queue) },
		}))
		consumer.Handle(worker, "slow", func(context.Context, struct{}) error {
			note("job started")
			<-time.After(5 * time.Second)
			note("job ended")
			return nil
		})
		publishTimes(t, worker.Client(), 1, "slow")
		stop := start(t, worker)
		<-time.After(time.Second)
		stop()
		want := []string{"init q", "job started", "drain q", "job ended", "shutdown q"}
		if !slices.Equal(calls, want) {
			t.Errorf("got %q, want %q", calls, want)
		}
	})
}

func TestTracingPutsAPublishAndItsAttemptsInTheCallersTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans := tracetest.NewSpanRecorder()
		provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
		worker := newWorker(consumer.WithTracing(provider))
		var inHandler trace.SpanContext
		consumer.Handle(worker, "flaky", func(ctx context.Context, _ struct{}) error {
			inHandler = trace.SpanContextFromContext(ctx)
			if consumer.JobFrom(ctx).Attempt == 1 {
				return errors.New("not yet")
			}
			return nil
		})
		ctx, request := provider.Tracer("test").Start(t.Context(), "request")
		_, err := worker.Client().Publish(ctx, "q", "flaky", nil)
		testenv.Must(t, err)
		stop := start(t, worker)
		<-time.After(time.Minute)
		stop()

		var names []string
		for _, span := range spans.Ended() {
			if span.SpanContext().TraceID() == request.SpanContext().TraceID() {
				names = append(names, span.Name())
			}
		}
		if !slices.Equal(names, []string{"send q", "process q", "process q"}) {
			t.Fatalf("the trace has the spans %q", names)
		}
		if inHandler.SpanID() != spans.Ended()[2].SpanContext().SpanID() {
			t.Error("the handler's context does not hold the span of its attempt")
		}
	})
}

func TestTracingWithoutAProviderIsASetupError(t *testing.T) {
	_, err := newWorker(consumer.WithTracing(nil)).Client().Publish(t.Context(), "q", "t", nil)
	if !setuperr.Is(err) {
		t.Errorf("got %v", err)
	}
}

func TestRemoveOnCompleteRemovesOnlyTheRecordOfASuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worker := newWorker(consumer.WithTracking(tracking.NewMemoryStore(), tracking.Options{}))
		consumer.Handle(worker, "good", func(context.Context, struct{}) error { return nil })
		consumer.Handle(worker, "bad", func(context.Context, struct{}) error { return consumer.Fail(errors.New("no")) })
		client := worker.Client()
		publishTimes(t, client, 1, "good", consumer.ID("removed"), consumer.RemoveOnComplete())
		publishTimes(t, client, 1, "bad", consumer.ID("failed"), consumer.RemoveOnComplete())
		publishTimes(t, client, 1, "good", consumer.ID("kept"))
		defer start(t, worker)()
		<-time.After(10 * time.Second)

		_, err := client.Job(t.Context(), "removed")
		if !errors.Is(err, tracking.ErrNotFound) {
			t.Errorf("reading the removed record gave %v", err)
		}
		for id, want := range map[string]tracking.State{"failed": tracking.StateDead, "kept": tracking.StateComplete} {
			job, err := client.Job(t.Context(), id)
			if err != nil || job.State != want {
				t.Errorf("job %s is %s, want %s; error %v", id, job.State, want, err)
			}
		}
	})
}

func TestWithoutFleetTurnsOffHostsAndHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worker := newWorker(consumer.WithoutFleet())
		consumer.Handle(worker, "t", closeNothing)
		defer start(t, worker)()
		_, hostsErr := behind.Hosts(t.Context(), worker.Client())
		_, historyErr := behind.History(t.Context(), worker.Client(), history.Query{})
		if !errors.Is(hostsErr, errors.ErrUnsupported) || !errors.Is(historyErr, errors.ErrUnsupported) {
			t.Errorf("got %v and %v", hostsErr, historyErr)
		}
	})
}
