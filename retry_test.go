package consumer_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
)

func TestADefinitionsRetryPolicyAppliesUnlessTheQueueNamesItsType(t *testing.T) {
	t.Parallel()
	own := consumer.Retry(consumer.RetryPolicy{MaxAttempts: 30, Type: consumer.RetryFixed, Jitter: consumer.NoJitter})
	queue := consumer.RetryPolicy{MaxAttempts: 2, BaseDelay: time.Minute, Jitter: consumer.NoJitter}
	for name, c := range map[string]struct {
		types    map[string]consumer.RetryPolicy
		options  []consumer.PublishOption
		attempts int
		lastsFor time.Duration
	}{
		"its own, with the queue's delay": {attempts: 30, lastsFor: 29 * time.Minute},
		"an entry for another type":       {types: map[string]consumer.RetryPolicy{"sms.*": {MaxAttempts: 3}}, attempts: 30, lastsFor: 29 * time.Minute},
		"a pattern of the queue wins":     {types: map[string]consumer.RetryPolicy{"*.send": {MaxAttempts: 3}}, attempts: 3, lastsFor: 3 * time.Minute},
		"a job lowers the limit":          {options: []consumer.PublishOption{consumer.Attempts(2)}, attempts: 2, lastsFor: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				driver := drivertest.NewMemory(drivertest.Shape{}).Open()
				worker := consumer.NewWorker(driver, "mail", consumer.WithQueue("mail", consumer.QueueConfig{Retry: queue, RetryTypes: c.types}))
				var runs []time.Time
				consumer.Define[Order]("mail", "mail.send", own).Handle(worker, func(context.Context, Order) error {
					runs = append(runs, time.Now())
					return errors.New("it failed")
				})
				// The publisher does not know the definition.
				if _, err := worker.Client().Publish(t.Context(), "mail", "mail.send", nil, c.options...); err != nil {
					t.Fatal(err)
				}
				ctx, stop := context.WithTimeout(t.Context(), 40*time.Minute)
				defer stop()
				if err := worker.Run(ctx); err != nil {
					t.Fatal(err)
				}
				if took := runs[len(runs)-1].Sub(runs[0]).Round(time.Minute); len(runs) != c.attempts || took != c.lastsFor {
					t.Errorf("%d attempts took %s, want %d in %s", len(runs), took, c.attempts, c.lastsFor)
				}
			})
		})
	}
}

func TestAttemptsMayReachTheLimitOfTheDefinition(t *testing.T) {
	t.Parallel()
	client, _ := consumertest.NewClient(t)
	job := consumer.Define[Order]("mail", "mail.send", consumer.Retry(consumer.RetryPolicy{MaxAttempts: 30}))
	for attempts, want := range map[int]error{30: nil, 31: consumer.ErrInvalid} {
		if _, err := job.Publish(t.Context(), client, Order{}, consumer.Attempts(attempts)); !errors.Is(err, want) {
			t.Errorf("%d attempts: %v", attempts, err)
		}
	}
}

func TestARetryPolicyThatWouldNotApplyIsRefused(t *testing.T) {
	t.Parallel()
	client, _ := consumertest.NewClient(t)
	policy := consumer.Retry(consumer.RetryPolicy{MaxAttempts: 3})
	job := consumer.Define[Order]("mail", "mail.send", consumer.Timeout(time.Second))
	handler := func(context.Context, Order) error { return nil }
	_, published := job.Publish(t.Context(), client, Order{}, policy)
	invalid := consumer.Define[Order]("mail", "mail.send", consumer.Retry(consumer.RetryPolicy{Multiplier: 0.5}))
	for _, c := range []struct {
		err  error
		want string
	}{
		{published, "pass it to Define"},
		{job.With(policy).Register(core.NewRegistry(), handler), "pass it to Define"},
		{invalid.Register(core.NewRegistry(), handler), `the retry policy of "mail.send"`},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("got %v, want %q", c.err, c.want)
		}
	}
}

func TestOnlyErrorsThatCountAgainstAJobAreFailures(t *testing.T) {
	t.Parallel()
	cause := errors.New("the cause")
	for _, err := range []error{cause, consumer.Fail(cause), consumer.RetryAfter(time.Second, cause), context.DeadlineExceeded} {
		if !consumer.IsFailure(t.Context(), err) {
			t.Errorf("%v is no failure", err)
		}
	}
	for _, err := range []error{nil, consumer.Discard(cause), consumer.DeferAfter(time.Second, cause), consumer.ErrStopping, consumer.ErrYield} {
		if consumer.IsFailure(t.Context(), err) || (err != nil && consumer.IsFailure(t.Context(), fmt.Errorf("wrapped: %w", err))) {
			t.Errorf("%v is a failure", err)
		}
	}
	for ending, want := range map[error]bool{consumer.ErrTimedOut: true, consumer.ErrCancelled: false, consumer.ErrStopping: false, consumer.ErrLost: false} {
		ctx, end := context.WithCancelCause(t.Context())
		end(ending)
		if consumer.IsFailure(ctx, ctx.Err()) != want {
			t.Errorf("a handler that has ended with %q has failed: %t", ending, !want)
		}
	}
}
