package core

import (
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
