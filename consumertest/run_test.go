package consumertest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/coretest"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/tracking"
)

type order struct{ ID int }

var (
	closeOrder  = consumer.Define[order]("orders", "order.close")
	sendReceipt = consumer.Define[order]("mails", "mail.receipt")
)

func handling(handler func(context.Context, order) error) func(*consumer.Worker) {
	return func(w *consumer.Worker) { closeOrder.Handle(w, handler) }
}

func returning(err error) func(*consumer.Worker) {
	return handling(func(context.Context, order) error { return err })
}

func succeedsThirdTime(ctx context.Context, o order) error {
	if consumer.JobFrom(ctx).Attempt < 3 {
		return io.EOF
	}
	_, err := sendReceipt.Publish(ctx, consumer.ClientFrom(ctx), o, consumer.Delay(time.Hour))
	return err
}

func TestRunRetriesWithoutWaitingAndRecordsFollowUps(t *testing.T) {
	job := closeOrder.With(consumer.Delay(time.Hour), consumer.Priority(consumer.High), consumer.Key("k"), consumer.Unique("k", time.Hour))
	result := consumertest.Run(t, handling(succeedsThirdTime), job, order{7},
		consumer.WithTracking(tracking.NewMemoryStore(), tracking.Options{}),
		consumer.WithQueue("orders", consumer.QueueConfig{
			Retry:      consumer.RetryPolicy{BaseDelay: time.Hour, MaxDelay: 24 * time.Hour, Jitter: consumer.NoJitter},
			RateLimit:  consumer.RateLimit{Limit: 1, Per: time.Hour},
			Priorities: true, Replicas: 2, IdempotencyTTL: time.Hour,
		}))
	if want := "success\nattempt 1: requeued for 1h0m0s: EOF\nattempt 2: requeued for 2h0m0s: EOF\nattempt 3: success"; result.String() != want {
		t.Errorf("got %s\nwant %s", result, want)
	}
	if jobs := result.Published.Jobs(); len(jobs) != 1 || jobs[0].Queue != "mails" || jobs[0].Delay != time.Hour {
		t.Errorf("published %+v", jobs)
	}
}

func TestRunReportsHowTheJobEnded(t *testing.T) {
	for _, c := range []struct {
		register func(*consumer.Worker)
		outcome  consumertest.Outcome
		reason   string
		runs     int
	}{
		{returning(io.EOF), consumertest.Dead, "exhausted", 25},
		{returning(consumer.Fail(io.EOF)), consumertest.Dead, "failed", 1},
		{returning(consumer.Discard(io.EOF)), consumertest.Discarded, "", 1},
		{returning(consumer.DeferAfter(time.Second, io.EOF)), consumertest.Dead, "exhausted", 2 + 25},
		{func(w *consumer.Worker) { sendReceipt.Handle(w, succeedsThirdTime) }, consumertest.Dead, "unregistered", 0},
	} {
		r := consumertest.Run(t, c.register, closeOrder, order{}, consumer.WithQueue("orders", consumer.QueueConfig{MaxDefers: 2}))
		if r.Outcome != c.outcome || r.Reason != c.reason || len(r.Attempts) != c.runs || errors.Is(r.Err, io.EOF) != (c.runs > 0) {
			t.Errorf("want %s (%s) after %d runs, got %s", c.outcome, c.reason, c.runs, r)
		}
	}
}

// An idle connection would stop a virtual clock, and the retry would never be due.
func TestAHandlerMayKeepAConnectionBetweenAttempts(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	result := consumertest.Run(t, handling(func(ctx context.Context, o order) error {
		response, err := server.Client().Get(server.URL)
		if err != nil {
			return err
		}
		return errors.Join(response.Body.Close(), succeedsThirdTime(ctx, o))
	}), closeOrder, order{})
	if result.Outcome != consumertest.Succeeded {
		t.Error(result)
	}
}

func TestRunTimesOutOnAVirtualClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		result := consumertest.Run(t, handling(func(ctx context.Context, _ order) error {
			consumer.Extend(ctx, time.Hour)
			<-ctx.Done()
			return context.Cause(ctx)
		}), closeOrder.With(consumer.Attempts(2)), order{})
		if took := time.Since(start).Round(time.Minute); !errors.Is(result.Err, consumer.ErrTimedOut) || took != 2*time.Hour {
			t.Errorf("after %s: %s", took, result)
		}
	})
}

// fatalRecorder keeps the message of Fatalf instead of failing the test.
type fatalRecorder struct {
	testing.TB
	message string
}

func (f *fatalRecorder) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestRunFailsTheTestIfTheJobCannotEnd(t *testing.T) {
	for want, register := range map[string]func(*consumer.Worker){
		"has not ended":   returning(jobresult.Postpone(time.Hour, nil)),
		"has no handlers": func(*consumer.Worker) {},
		"handler is nil":  handling(nil),
	} {
		test := &fatalRecorder{TB: t}
		var running sync.WaitGroup
		running.Go(func() { consumertest.Run(test, register, closeOrder, order{}) })
		running.Wait()
		if !strings.Contains(test.message, want) {
			t.Errorf("got %q, want %q", test.message, want)
		}
	}
}

func TestAFollowUpPublishWorksUnderCoretest(t *testing.T) {
	job := &core.Job{Type: closeOrder.Type()}
	trace := coretest.Run(t, consumertest.Registry(t, handling(succeedsThirdTime)), job, coretest.Config{CrashIn: []int{3}})
	if trace.Outcome != core.OutcomeSuccess || len(trace.Published) != 2 || trace.Published[0].Type != sendReceipt.Type() {
		t.Errorf("published %v, want one job before the crash and one after:\n%s", trace.Published, trace)
	}
}

func TestJobsOfATransactionAreRecordedUnlessTheInsertFails(t *testing.T) {
	client, recorder := consumertest.NewClient(t)
	broken := consumertest.Tx()
	broken.Exec = func(context.Context, string, ...any) error { return io.ErrClosedPipe }
	if _, err := closeOrder.Publish(t.Context(), client.WithTx(broken), order{6}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("publish in a broken transaction: %v", err)
	}
	recorder.FailWith(io.EOF)
	id, err := closeOrder.Publish(t.Context(), client.WithTx(consumertest.Tx()), order{7}, consumer.Delay(time.Hour))
	if jobs := recorder.Jobs(); err != nil || len(jobs) != 1 || !jobs[0].InTx || jobs[0].ID != id || jobs[0].Delay != time.Hour {
		t.Errorf("recorded %+v, error %v", jobs, err)
	}
}
