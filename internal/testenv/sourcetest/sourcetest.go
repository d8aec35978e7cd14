// Package sourcetest receives and settles deliveries by hand, for the conformance suite and the tests of our drivers.
package sourcetest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Receive calls s.Receive until it has n deliveries. It fails the test on an error or a
// timeout.
func Receive(t testing.TB, s core.Source, n int, within time.Duration) []*core.Delivery {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	var all []*core.Delivery
	for len(all) < n && ctx.Err() == nil {
		ds, err := s.Receive(ctx, n-len(all))
		if err != nil {
			t.Fatalf("receive: %v", err)
		}
		all = append(all, ds...)
	}
	if len(all) != n {
		t.Fatalf("received %d jobs, want %d", len(all), n)
	}
	return all
}

// Settle settles a batch synchronously and returns one error per item.
func Settle(s core.Source, batch ...core.Settlement) []error {
	errs := make([]error, len(batch))
	var left sync.WaitGroup
	left.Add(len(batch))
	s.Settle(batch, func(i int, err error) {
		errs[i] = err
		left.Done()
	})
	left.Wait()
	return errs
}

// MustSettle settles ds with verdict v and fails the test on any error.
func MustSettle(t testing.TB, s core.Source, v core.Verdict, ds ...*core.Delivery) {
	t.Helper()
	batch := make([]core.Settlement, len(ds))
	for i, d := range ds {
		batch[i] = core.Settlement{D: d, Verdict: v}
	}
	for i, err := range Settle(s, batch...) {
		if err != nil {
			t.Fatalf("settle %s: %v", ds[i].Ref, err)
		}
	}
}
