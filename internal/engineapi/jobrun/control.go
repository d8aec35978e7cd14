// Package jobrun is what the engine shares with our own handlers and features about one run of a job: the means to control it,
// its reports, and the errors and reasons with which it ends. The root package exports the parts that applications need.
package jobrun

import (
	"context"
	"time"
)

// ControlKey is the context key of a run's Control. Outside a handler there is none, and the functions of this file do nothing.
type ControlKey struct{}

// Control is the engine's side of the functions of the same names.
type Control interface {
	AttemptLimit(jobType string, own int) int
	Cancel()
	Extend(time.Duration) bool
	RestartTimeout() bool
	SuspendTimeout() (resume func())
	KeepSlot()
	RequestYield()
	TakeReservation() Reservation
	FinishInTx(context.Context, Exec) error
	Checkpoints() (Checkpoints, error)
	// NoteSteps records how many steps the handler has finished; see ReportProgress.
	NoteSteps(done int64)
}

func controlOf(ctx context.Context) (Control, bool) {
	c, ok := ctx.Value(ControlKey{}).(Control)
	return c, ok
}

// Cancel cancels the handler that owns ctx, from any goroutine. If the handler then
// returns an error, the job is discarded; if it returns nil, the job has succeeded.
func Cancel(ctx context.Context) {
	if c, ok := controlOf(ctx); ok {
		c.Cancel()
	}
}

// Extend moves the running handler's deadline to d from now. It returns false outside a handler,
// if there is no time limit, or if the handler has already timed out.
func Extend(ctx context.Context, d time.Duration) bool {
	c, ok := controlOf(ctx)
	return ok && c.Extend(d)
}

// RestartTimeout is Extend by the handler's current time limit.
func RestartTimeout(ctx context.Context) bool {
	c, ok := controlOf(ctx)
	return ok && c.RestartTimeout()
}

// SuspendTimeout stops the time limit of the running job, for middleware that waits before
// it calls the handler. resume starts the whole limit again. One job of a bulk call cannot stop
// the limit that it shares with the others.
func SuspendTimeout(ctx context.Context) (resume func()) {
	if c, ok := controlOf(ctx); ok {
		return c.SuspendTimeout()
	}
	return func() {}
}

// KeepSlot makes the engine wait for the running handler even if it ignores its cancellation. The handler
// is reported as stuck, but its job keeps its slot, its leases and its ordering key until it returns or
// the engine is aborted. It is for work that nobody can end, such as a call in another program.
func KeepSlot(ctx context.Context) {
	if c, ok := controlOf(ctx); ok {
		c.KeepSlot()
	}
}

// RequestYield makes the running job's next save return core.ErrYield. It may be called from any goroutine.
func RequestYield(ctx context.Context) {
	if c, ok := controlOf(ctx); ok {
		c.RequestYield()
	}
}

// TakeReservation hands the worker that was reserved for the running job over to core.Pool.Handle.
// It returns nil if there is none, or if it was taken before.
func TakeReservation(ctx context.Context) Reservation {
	if c, ok := controlOf(ctx); ok {
		return c.TakeReservation()
	}
	return nil
}

// AttemptLimit returns the number of attempts that the running job gets: the lower of its own limit
// and that of the retry policy. Outside a handler it is own.
func AttemptLimit(ctx context.Context, jobType string, own int) int {
	if c, ok := controlOf(ctx); ok {
		return c.AttemptLimit(jobType, own)
	}
	return own
}
