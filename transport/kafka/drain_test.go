package kafka_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// drainJobs drains the queue and returns its jobs.
func drainJobs(q *testqueue.Queue, limit int) []transport.StoredJob {
	q.Helper()
	var batches [][]transport.StoredJob
	err := q.NewDriver().Drain(q.Context(), q.Binding(), limit, func(batch []transport.StoredJob) error {
		batches = append(batches, batch)
		return nil
	})
	if err != nil {
		q.Fatal(err)
	}
	return slices.Concat(batches...)
}

func TestDrainMovesExactlyTheUnfinishedJobs(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]kafka.Options{"relaxed": {}, "strict": {RetryOrder: core.RetryStrict, Protocol: kafka.ProtocolNext}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, o)
			q.Ordering = core.OrderingKey
			q.PushKeyed("a", "b", "c")
			s, _, _ := q.Open()
			ds, due := q.Expect(s, "a", "b", "c"), time.Now().Add(time.Hour)
			q.Done(s, ds[1])
			q.MustSettle(s, testqueue.Retry(t, ds[2], 2, time.Hour))
			reject := func([]transport.StoredJob) error { return core.ErrTooLarge }
			if err := q.NewDriver().Drain(t.Context(), q.Binding(), 0, reject); err == nil || !strings.Contains(err.Error(), "stop its workers") {
				t.Fatalf("with a running worker: %v", err)
			}
			q.Close(s)
			if err := q.NewDriver().Drain(t.Context(), q.Binding(), 0, reject); !errors.Is(err, core.ErrTooLarge) {
				t.Fatalf("with a failing target: %v", err)
			}
			if got := drainJobs(q, 1); len(got) != 1 || string(got[0].Body) != testqueue.Job("a") || got[0].Key != "a" || !got[0].Due.IsZero() {
				t.Fatalf("with limit 1: %+v", got)
			}
			got := drainJobs(q, 0)
			// The later jobs of its key would overtake a strict retry that kept its delay.
			isReady := o.RetryOrder == core.RetryStrict
			if len(got) != 1 || got[0].Key != "c" || !strings.Contains(string(got[0].Body), `"attempt":2`) || got[0].Due.Before(due) != isReady {
				t.Fatalf("the retry: %+v", got)
			}
			q.Push(0, testqueue.Jobs(2500)...)
			if n := len(drainJobs(q, 0)); n != 2500 {
				t.Errorf("moved %d of 2500 jobs", n)
			}
			if stats, err := q.NewDriver().Inspect(t.Context(), q.Binding()); err != nil || *stats.Ready != 0 || *stats.Delayed != 0 {
				t.Errorf("jobs are left: %v", err)
			}
		})
	}
}
