package outcome

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// followUnhandled takes the EventFinished of a job, and records one that waits for a handler. Its next delivery may
// be hours away, so the reader judges how long it has waited.
func (r *reporter) followUnhandled(e *core.Event) {
	if e.Outcome != core.OutcomeDeferred || e.Reason != jobrun.ReasonUnregistered {
		return
	}
	job := failureOf(e)
	job.Since = job.At.Add(-deferredFor(e, e.Job.Meta.Deferred()))
	r.mu.Lock()
	defer r.mu.Unlock()
	record := r.recordOf(e.Job.Type)
	// A job that has not come back has found a handler, or another host.
	record.Unhandled = slices.DeleteFunc(record.Unhandled, func(old Failure) bool { return old.RetryAt.Before(job.At) })
	record.Unhandled = keepExamples(slices.Insert(record.Unhandled, 0, job), furthestRetryFirst)
	r.noteChange()
}

// Waited returns for how long a job of Failures.Unhandled has been without a handler.
func (f Failure) Waited() time.Duration { return time.Since(f.Since) }
