package sim

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Pool stands in for resident workers. They are interchangeable, so it is its own reservation.
type Pool struct {
	busy    chan struct{} // one element for each reserved worker
	handler core.Handler
}

var _ jobrun.Reserver = Pool{}

// NewPool returns size workers that run handler.
func NewPool(size int, handler core.Handler) Pool {
	return Pool{busy: make(chan struct{}, size), handler: handler}
}

// Busy returns the number of reserved workers.
func (p Pool) Busy() int { return len(p.busy) }

// Size returns the number of workers.
func (p Pool) Size() int { return cap(p.busy) }

// Attach reports that the workers are ready.
func (p Pool) Attach(report func(error)) (detach func()) {
	report(nil)
	return func() {}
}

// Handle runs a job on its reserved worker, or waits for one.
func (p Pool) Handle(ctx context.Context, job *core.Job) error {
	if jobrun.TakeReservation(ctx) == nil && p.Reserve(ctx) == nil {
		return ctx.Err()
	}
	defer p.Release()
	return p.handler(ctx, job)
}

// Reserve implements jobrun.Reserver.
func (p Pool) Reserve(ctx context.Context) jobrun.Reservation {
	select {
	case p.busy <- struct{}{}:
		return p
	case <-ctx.Done():
		return nil
	}
}

// TryReserve implements jobrun.Reserver.
func (p Pool) TryReserve() jobrun.Reservation {
	select {
	case p.busy <- struct{}{}:
		return p
	default:
		return nil
	}
}

// Release implements jobrun.Reservation.
func (p Pool) Release() { <-p.busy }
