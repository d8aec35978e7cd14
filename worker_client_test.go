package consumer_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// memoryWorker is a worker for the virtual clock, whose test fails if a goroutine is left behind.
type memoryWorker struct {
	*consumer.Worker
	broker *drivertest.Memory
}

func newMemoryWorker(options ...consumer.Option) memoryWorker {
	broker := drivertest.NewMemory(drivertest.Shape{Keyed: true})
	defaults := []consumer.Option{
		consumer.WithLogger(slog.New(slog.DiscardHandler)), consumer.WithMemoryState(),
		consumer.WithTracking(tracking.NewMemoryStore(), tracking.Options{}),
	}
	return memoryWorker{Worker: consumer.NewWorker(broker.Open(), "orders", append(defaults, options...)...), broker: broker}
}

// runFor returns how long the shutdown has taken.
func (w memoryWorker) runFor(t *testing.T, d time.Duration) time.Duration {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), d)
	defer stop()
	began := time.Now()
	testenv.Must(t, w.Run(ctx))
	return time.Since(began) - d
}

func (w memoryWorker) publish(t *testing.T, options ...consumer.PublishOption) string {
	t.Helper()
	id, err := CloseOrder.Publish(t.Context(), w.Client(), Order{7}, options...)
	testenv.Must(t, err)
	return id
}

func TestAWorkersClientKeepsItsFeaturesAfterRunAndLeaksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newMemoryWorker()
		CloseOrder.Handle(w.Worker, closeNothing)
		w.Client().Use(changeEach(func(job consumer.NewJob) { job.Payload = []byte(`{"id":8}`) }))
		once := consumer.Unique("key", time.Hour)
		first := w.publish(t, once)
		w.runFor(t, time.Second)

		id, _ := CloseOrder.Publish(t.Context(), w.Client(), Order{7}, once)
		if id != first {
			t.Error("the unique key was forgotten")
		}
		job, err := w.Client().Job(t.Context(), w.publish(t))
		if err != nil || string(job.Payload) != `{"id":8}` {
			t.Errorf("the record has %s, %v", job.Payload, err)
		}
		events, err := w.Client().Subscribe(t.Context(), tracking.EventFilter{})
		testenv.Must(t, err)
		_, err = w.Client().SubmitWorkflow(t.Context(), consumer.Workflow{Steps: CloseOrder.Step("close", Order{7})})
		testenv.Must(t, err)
		_, isOpen := <-events
		waiting := w.broker.Held("orders").Waiting()
		if !isOpen || waiting != 2 {
			t.Errorf("%d jobs wait, and the subscription is open: %v", waiting, isOpen)
		}
	})
}

func TestAPublishInProgressSurvivesTheEndOfRun(t *testing.T) {
	for takes, wantShutdown := range map[time.Duration]time.Duration{3 * time.Second: 2 * time.Second, time.Minute: 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w := newMemoryWorker()
			CloseOrder.Handle(w.Worker, closeNothing)
			w.Client().Use(changeEach(func(consumer.NewJob) { time.Sleep(takes) }))
			result := make(chan error)
			go func() {
				_, err := CloseOrder.Publish(t.Context(), w.Client(), Order{7})
				result <- err
			}()
			shutdown := w.runFor(t, time.Second)
			testenv.Must(t, <-result)
			if shutdown.Round(time.Second) != wantShutdown {
				t.Errorf("the shutdown took %s, want %s", shutdown, wantShutdown)
			}
		})
	}
}

func TestOverlappingCallsDoNotDelayTheEndOfRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newMemoryWorker()
		CloseOrder.Handle(w.Worker, closeNothing)
		w.Client().Use(changeEach(func(consumer.NewJob) { time.Sleep(100 * time.Millisecond) }))
		var callers sync.WaitGroup
		for i := range 2 {
			callers.Go(func() {
				time.Sleep(time.Duration(i) * 50 * time.Millisecond)
				for range 80 {
					w.publish(t)
				}
			})
		}
		shutdown := w.runFor(t, time.Second)
		callers.Wait()
		if shutdown >= time.Second {
			t.Errorf("the shutdown took %s", shutdown)
		}
	})
}

func TestAWaitOutlastsRunWithoutDelayingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := consumer.WithTracking(tracking.NewMemoryStore(), tracking.Options{})
		w := newMemoryWorker(records)
		CloseOrder.Handle(w.Worker, closeNothing)
		id := w.publish(t, consumer.Delay(5*time.Second))
		result := make(chan error)
		go func() { result <- w.Client().Wait(t.Context(), id, nil) }()
		shutdown := w.runFor(t, time.Second)
		if shutdown >= time.Second {
			t.Errorf("the shutdown took %s", shutdown)
		}
		next := memoryWorker{Worker: consumer.NewWorker(w.broker.Open(), "orders", records)}
		CloseOrder.Handle(next.Worker, closeNothing)
		next.runFor(t, 10*time.Second)
		testenv.Must(t, <-result)
	})
}
