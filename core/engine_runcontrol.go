package core

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// This file lets our own handlers and features control a run. Package jobrun describes each method.

var _ jobrun.Control = (*runContext)(nil)

func (c *runContext) Cancel() { c.cancel(jobrun.ErrCancelled) }

func (c *runContext) Extend(d time.Duration) bool { return c.run.extend(d) }

func (c *runContext) RestartTimeout() bool { return c.run.extend(c.run.timeLimit()) }

func (c *runContext) SuspendTimeout() (resume func()) {
	if c != c.run.ctx {
		return func() {}
	}
	limit := c.run.timeLimit()
	c.run.extend(365 * 24 * time.Hour)
	return func() { c.run.extend(limit) }
}

func (c *runContext) KeepSlot() { c.run.keepsSlot.Store(true) }

func (c *runContext) RequestYield() {
	if c.task != nil {
		c.task.mustYield.Store(true)
	}
}

func (c *runContext) TakeReservation() jobrun.Reservation {
	if c.task == nil || c.task.admissionState == nil {
		return nil
	}
	reservation := c.task.reservation.Swap(nil)
	if reservation == nil {
		return nil
	}
	return *reservation
}

func (c *runContext) NoteSteps(done int64) {
	if c.task != nil {
		c.task.noteSteps(done)
	}
}

var errWholeBulkCall = errors.New("a checkpoint belongs to one job: in a bulk handler, pass the context of that job")

func (c *runContext) Checkpoints() (jobrun.Checkpoints, error) {
	if c.task == nil {
		return nil, errWholeBulkCall
	}
	return c.task.useCheckpointer(), nil
}

func (c *checkpointer) Save(value []byte) error { return c.noteYield(c.save(value)) }

func (c *checkpointer) SaveWithoutYield(value []byte) error {
	err := c.save(value)
	if errors.Is(err, ErrYield) && !c.yielded.Load() {
		return nil
	}
	return err
}

func (c *checkpointer) SaveInTx(ctx context.Context, exec jobrun.Exec, value []byte) error {
	if c.task == nil {
		return jobrun.ErrNoWorker
	}
	return c.noteYield(c.saveInTx(ctx, exec, value))
}

func (c *checkpointer) Await(ctx context.Context, saved error) error {
	if saved != nil && !errors.Is(saved, ErrYield) {
		return saved
	}
	// A yield takes precedence over an outage, because the envelope then keeps the value.
	return cmp.Or(saved, c.flush(ctx))
}

func (c *runContext) AttemptLimit(jobType string, own int) int {
	return c.run.worker.runner.settings.attemptLimit(&Job{Type: jobType, MaxAttempts: own})
}
