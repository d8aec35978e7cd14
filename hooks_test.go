package consumer_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv"
)

func changeEach(change func(consumer.NewJob)) consumer.PublishMiddleware {
	return func(next consumer.PublishFunc) consumer.PublishFunc {
		return func(ctx context.Context, jobs []consumer.NewJob) error {
			for _, job := range jobs {
				change(job)
			}
			return next(ctx, jobs)
		}
	}
}

func answerWith(err error) consumer.PublishMiddleware {
	return func(consumer.PublishFunc) consumer.PublishFunc {
		return func(context.Context, []consumer.NewJob) error { return err }
	}
}

func TestAJobThatMiddlewareRefusesOrBreaksIsNotStored(t *testing.T) {
	for want, middleware := range map[string]consumer.PublishMiddleware{
		"no tenant":            answerWith(errors.New("no tenant")),
		"must return an error": answerWith(nil),
		"the jobs that it was given": func(next consumer.PublishFunc) consumer.PublishFunc {
			return func(ctx context.Context, _ []consumer.NewJob) error { return next(ctx, nil) }
		},
		"panicked":           changeEach(func(consumer.NewJob) { panic("bug") }),
		"only the payload":   changeEach(func(job consumer.NewJob) { job.ID = "other" }),
		"not valid JSON":     changeEach(func(job consumer.NewJob) { job.Payload = []byte("{") }),
		"changes payload.id": changeEach(func(job consumer.NewJob) { job.Payload = []byte("{}") }),
		"would be ignored":   changeEach(func(job consumer.NewJob) { job.Meta.Set("priority", "high") }),
	} {
		ctx := t.Context()
		client, recorder := consumertest.NewClient(t, consumer.WithQueue("orders", consumer.QueueConfig{FairBy: "payload.id"}))
		client.Use(middleware)
		_, direct := CloseOrder.Publish(ctx, client, Order{7})
		_, inTx := CloseOrder.Publish(ctx, client.WithTx(consumertest.Tx()), Order{7})
		_, step := client.SubmitWorkflow(ctx, consumer.Workflow{Steps: CloseOrder.Step("close", Order{7})})
		_, saved := client.SaveSchedule(ctx, CloseOrder.Schedule(consumer.Schedule{Name: "close", Every: time.Hour}, Order{7}))
		for i, err := range []error{direct, inTx, step, saved} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("call %d returned %v, want %q", i, err, want)
			}
		}
		_, err := client.Schedule(ctx, "close")
		if len(recorder.Jobs()) > 0 || !errors.Is(err, consumer.ErrUnknownSchedule) {
			t.Errorf("%s: a job or the schedule was stored", want)
		}
	}
}

func TestMiddlewareCanNeitherHideAnErrorNorPublishTwice(t *testing.T) {
	client, recorder := consumertest.NewClient(t)
	var seen error
	client.Use(func(next consumer.PublishFunc) consumer.PublishFunc {
		return func(ctx context.Context, jobs []consumer.NewJob) error {
			seen = next(ctx, jobs)
			next(ctx, jobs)
			return nil
		}
	})
	_, err := CloseOrder.Publish(t.Context(), client, Order{7})
	testenv.Must(t, err)
	recorder.FailWith(io.EOF)
	_, err = CloseOrder.Publish(t.Context(), client, Order{7})
	if !errors.Is(err, io.EOF) || !errors.Is(seen, io.EOF) || len(recorder.Jobs()) != 1 {
		t.Errorf("the publisher got %v, the middleware %v, and the broker %d jobs", err, seen, len(recorder.Jobs()))
	}
	defer func() {
		if recover() == nil {
			t.Error("middleware was accepted after a publish")
		}
	}()
	client.Use(answerWith(nil))
}

func TestTheTestKitAppliesMiddlewareInOrder(t *testing.T) {
	wrapIn := func(name string) consumer.PublishMiddleware {
		return changeEach(func(job consumer.NewJob) { job.Payload = []byte(`{"` + name + `":` + string(job.Payload) + `}`) })
	}
	result := consumertest.Run(t, func(w *consumer.Worker) {
		w.Client().Use(wrapIn("first"), wrapIn("second"))
		consumer.Handle(w, "order.close", func(ctx context.Context, payload map[string]map[string]Order) error {
			_, err := SendReceipt.Publish(ctx, consumer.ClientFrom(ctx), payload["second"]["first"])
			return err
		})
	}, CloseOrder, Order{7})
	stored := string(result.Published.Jobs()[0].Payload)
	typed := consumertest.Payloads(result.Published, SendReceipt)[0]
	if stored != `{"second":{"first":{"id":7}}}` || typed.ID != 7 {
		t.Errorf("the follow-up job is stored as %s, and read as %v", stored, typed)
	}
}

func TestEveryKindOfFinalFailureIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := consumer.QueueConfig{Ordering: consumer.OrderingKey, RetryOrder: consumer.RetryHold}
		w := newMemoryWorker(consumer.WithQueue("orders", consumer.QueueConfig{MaxSize: 2048, Retry: consumer.RetryPolicy{MaxAttempts: 5}}), consumer.Consume("ledger"), consumer.WithQueue("ledger", ledger))
		for jobType, result := range map[string]error{"retry": io.EOF, "fail": consumer.Fail(io.EOF), "discard": consumer.Discard(io.EOF), "succeed": nil} {
			consumer.Handle(w.Worker, jobType, func(context.Context, any) error { return result })
			w.broker.Push("orders", []byte(`{"jobType":"`+jobType+`"}`))
		}
		for _, body := range []string{"not JSON", `{"jobType":"unknown"}`, `{"jobType":"succeed","meta":{"crashes":99}}`, strings.Repeat("x", 50_000)} {
			w.broker.Push("orders", []byte(body))
		}
		_, err := w.Client().Publish(t.Context(), "ledger", "fail", nil, consumer.Key("account"))
		testenv.Must(t, err)
		var mu sync.Mutex
		reasons := map[string]int{}
		w.OnFinalFailure(func(_ context.Context, failure consumer.FinalFailure) {
			mu.Lock()
			defer mu.Unlock()
			reasons[failure.Reason]++
			if failure.Job.ID == "" || failure.Error == "" {
				t.Errorf("the report is incomplete: %+v", failure)
			}
		})
		w.runFor(t, time.Minute)
		want := map[string]int{"exhausted": 1, "failed": 1, "malformed": 1, "unregistered": 1, "crashed": 1, "too_large": 1, "held": 1}
		if !maps.Equal(reasons, want) {
			t.Errorf("got %v", reasons)
		}
	})
}

func TestCallbacksThatPanicHangOrAreSlowLoseNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const jobs = 200
		w := newMemoryWorker()
		CloseOrder.Handle(w.Worker, func(context.Context, Order) error { return consumer.Fail(io.EOF) })
		var reported atomic.Int64
		w.OnFinalFailure(func(context.Context, consumer.FinalFailure) { panic("bug") })
		w.OnFinalFailure(func(context.Context, consumer.FinalFailure) { <-t.Context().Done() })
		w.OnFinalFailure(func(ctx context.Context, _ consumer.FinalFailure) {
			time.Sleep(9 * time.Second)
			_, err := SendReceipt.Publish(ctx, consumer.ClientFrom(ctx), Order{7})
			if err == nil {
				reported.Add(1)
			}
		})
		for range jobs {
			w.publish(t)
		}
		shutdown := w.runFor(t, time.Second)
		if shutdown > 11*time.Second {
			t.Errorf("the shutdown took %s, which is more than the limit of one call", shutdown)
		}
		held := w.broker.Held("orders")
		if len(held.Dead) == 0 || len(held.Dead) != int(reported.Load()) || len(held.Dead)+held.Waiting() != jobs {
			t.Errorf("%d jobs are dead, %d are reported and %d wait", len(held.Dead), reported.Load(), held.Waiting())
		}
	})
}

// newFailingWorker has one slot. Its jobs of the type "fail" become dead letters.
func newFailingWorker(driver core.Driver, report func()) memoryWorker {
	w := consumer.NewWorker(driver, "orders", consumer.WithLogger(slog.New(slog.DiscardHandler)), consumer.WithQueue("orders", consumer.QueueConfig{Concurrency: 1}))
	consumer.Handle(w, "fail", func(context.Context, any) error { return consumer.Fail(io.EOF) })
	consumer.Handle(w, "succeed", func(context.Context, any) error { return nil })
	w.OnFinalFailure(func(context.Context, consumer.FinalFailure) { report() })
	return memoryWorker{Worker: w}
}

func TestACrashDuringAReportRepeatsIt(t *testing.T) {
	for _, body := range []string{`{"jobType":"fail"}`, `{"jobType":"succeed","meta":{"crashes":99}}`, "not JSON"} {
		synctest.Test(t, func(t *testing.T) {
			broker := drivertest.NewMemory(drivertest.Shape{})
			broker.Push("orders", []byte(body))
			driver := broker.Open()
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			_ = newFailingWorker(driver, driver.Crash).Run(ctx) // It cannot settle its job.
			var reports atomic.Int64
			newFailingWorker(broker.Open(), func() { reports.Add(1) }).runFor(t, time.Minute)
			if held := broker.Held("orders"); reports.Load() != 1 || len(held.Dead) != 1 {
				t.Errorf("%s: %d reports after the crash, and %d dead letters", body, reports.Load(), len(held.Dead))
			}
		})
	}
}

func TestAReportThatAlwaysCrashesDoesNotLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := drivertest.NewMemory(drivertest.Republishing())
		broker.Push("orders", []byte("not JSON"))
		for range 20 {
			driver := broker.Open()
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			_ = newFailingWorker(driver, driver.Crash).Run(ctx) // It cannot settle its job.
			stop()
		}
		if held := broker.Held("orders"); len(held.Dead) != 1 {
			t.Errorf("%d jobs are dead, and %d wait", len(held.Dead), held.Waiting())
		}
	})
}

func TestASlowReportDelaysOnlyItsJobAndIsNotRepeatedWithItsSettlement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := drivertest.NewMemory(drivertest.Shape{})
		broker.Inject(drivertest.Fault{Op: drivertest.OpSettle, Times: 3, Err: io.EOF, Match: func(body []byte) bool { return strings.Contains(string(body), "fail") }})
		broker.Push("orders", []byte(`{"jobType":"fail"}`))
		for range 10 {
			broker.Push("orders", []byte(`{"jobType":"succeed"}`))
		}
		var reports atomic.Int64
		w := newFailingWorker(broker.Open(), func() {
			time.Sleep(9 * time.Second)
			reports.Add(1)
			if held := broker.Held("orders"); len(held.Dead) > 0 || held.Waiting() != 1 {
				t.Errorf("during the report, %d jobs are dead and %d are unsettled", len(held.Dead), held.Waiting())
			}
		})
		w.runFor(t, time.Second)
		if held := broker.Held("orders"); reports.Load() != 1 || len(held.Dead) != 1 {
			t.Errorf("%d reports and %d dead letters", reports.Load(), len(held.Dead))
		}
	})
}
