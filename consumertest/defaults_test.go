package consumertest_test

import (
	"context"
	"io"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
)

var flaky = consumer.Define[struct{}]("q", "flaky")

func TestAJobHasTheDefaultAttempts(t *testing.T) {
	runs := 0
	register := func(w *consumer.Worker) {
		flaky.Handle(w, func(context.Context, struct{}) error {
			runs++
			return io.EOF
		})
	}
	result := consumertest.Run(t, register, flaky, struct{}{})
	if result.Outcome != consumertest.Dead || runs != 25 {
		t.Errorf("%d runs, and then %s", runs, result)
	}
}

func TestAClientLeavesTheAttemptLimitToTheWorker(t *testing.T) {
	client, recorder := consumertest.NewClient(t, consumer.Recommended(), consumer.WithQueue("q", consumer.QueueConfig{Retry: consumer.RetryPolicy{MaxAttempts: 30}}))
	for _, options := range [][]consumer.PublishOption{nil, {consumer.Attempts(20)}} {
		if _, err := flaky.Publish(t.Context(), client, struct{}{}, options...); err != nil {
			t.Fatal(err)
		}
	}
	if jobs := recorder.Jobs(); jobs[0].MaxAttempts != 0 || jobs[1].MaxAttempts != 20 {
		t.Errorf("the jobs have the limits %d and %d, want none and 20", jobs[0].MaxAttempts, jobs[1].MaxAttempts)
	}
}
