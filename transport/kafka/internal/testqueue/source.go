package testqueue

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
)

// Receive waits for exactly n deliveries.
func (q *Queue) Receive(s core.Source, n int) []*core.Delivery {
	q.Helper()
	return sourcetest.Receive(q, s, n, Timeout)
}

// Expect receives the jobs with the given ids, in that order.
func (q *Queue) Expect(s *group.Source, names ...string) []*core.Delivery {
	q.Helper()
	ds := q.Receive(s, len(names))
	for i, d := range ds {
		j, err := core.Decode(d.Body)
		if err != nil {
			q.Fatal(err)
		}
		if j.ID != names[i] {
			q.Fatalf("received %s, want %s of %v", j.ID, names[i], names)
		}
	}
	return ds
}

// ReceiveNothing fails the test if a job arrives within the given time.
func (q *Queue) ReceiveNothing(s core.Source, within time.Duration) {
	q.Helper()
	ctx, cancel := context.WithTimeout(q.Context(), within)
	defer cancel()
	ds, err := s.Receive(ctx, 10)
	if err != nil {
		q.Fatalf("receive: %v", err)
	}
	if len(ds) > 0 {
		q.Fatalf("received %d jobs, starting with %s, want none", len(ds), ds[0].Ref)
	}
}

// Settle settles a batch and returns each item's result.
func (q *Queue) Settle(s core.Source, batch ...core.Settlement) []error {
	q.Helper()
	return sourcetest.Settle(s, batch...)
}

// MustSettle is Settle that fails the test on an error. Like the engine, it settles again after a
// commit has timed out.
func (q *Queue) MustSettle(s core.Source, batch ...core.Settlement) {
	q.Helper()
	for i, err := range q.Settle(s, batch...) {
		for end := time.Now().Add(Timeout); errors.Is(err, context.DeadlineExceeded) && time.Now().Before(end); {
			err = q.Settle(s, batch[i])[0]
		}
		if err != nil {
			q.Fatalf("settle %s: %v", batch[i].D.Ref, err)
		}
	}
}

// Done settles deliveries as done.
func (q *Queue) Done(s core.Source, ds ...*core.Delivery) {
	q.Helper()
	q.MustSettle(s, AllDone(ds...)...)
}

// AllDone returns a done settlement for each delivery.
func AllDone(ds ...*core.Delivery) []core.Settlement {
	batch := make([]core.Settlement, len(ds))
	for i, d := range ds {
		batch[i] = core.Settlement{D: d, Verdict: core.VerdictDone}
	}
	return batch
}

// Retry returns a settlement that schedules the given attempt.
func Retry(t testing.TB, d *core.Delivery, attempt int, delay time.Duration) core.Settlement {
	t.Helper()
	j, err := core.Decode(d.Body)
	if err != nil {
		t.Fatal(err)
	}
	j.Attempt = attempt
	j.Meta.SetLastError("busy")
	return core.Settlement{D: d, Verdict: core.VerdictRetry, Next: j.Append(nil), Delay: delay}
}
