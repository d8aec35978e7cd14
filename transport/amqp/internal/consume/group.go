package consume

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// Group is the subscriptions of one source. Its methods apply to all of them.
type Group []*Subscription

// Failure returns the first permanent failure, or nil.
func (g Group) Failure() error {
	for _, s := range g {
		if err := s.Failure(); err != nil {
			return err
		}
	}
	return nil
}

// Stop cancels all consumers at once and waits for their last deliveries.
func (g Group) Stop(ctx context.Context) error {
	errs := make([]error, len(g))
	g.each(func(i int) { errs[i] = g[i].Stop(ctx) })
	return cmp.Or(errs...)
}

// Flush waits until the queue has applied all settlements. It returns the messages
// delivered meanwhile.
func (g Group) Flush() []*Delivery {
	taken := make([][]*Delivery, len(g))
	g.each(func(i int) { taken[i] = g[i].Flush() })
	return slices.Concat(taken...)
}

// Close closes all sessions.
func (g Group) Close(ctx context.Context) { g.each(func(i int) { g[i].Close(ctx) }) }

func (g Group) each(call func(i int)) {
	var calls sync.WaitGroup
	for i := range g {
		calls.Go(func() { call(i) })
	}
	calls.Wait()
}
