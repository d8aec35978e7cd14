package track

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// Extension returns the hooks that track the jobs of a process. Give it to the process's
// engines and publishers. Workers, clients and the command line do this themselves.
func (t *Tracker) Extension(process string) core.Extension {
	h := &hooks{Tracker: t, process: process, required: t.options.OnOutage != tracking.OutageRun}
	stage := &core.Stage{Admit: h.admit, Begin: h.begin, Recheck: h.recheck, Complete: h.complete, Cancelled: h.cancelled, Resumed: h.resumed}
	if h.required {
		stage.Confirm = h.confirmOutcomes
	}
	return core.Extension{
		Stage:      stage,
		Middleware: t.trackHandler,
		Publish:    h.publish,
		Listener:   t.listen,
	}
}

// hooks track one process.
type hooks struct {
	*Tracker
	process  string
	required bool // jobs wait for the store without limit

	finishesInTx atomic.Bool // a handler has called jobrun.FinishInTx
	takesJobs    atomic.Bool // the latest publish to the store's Redis has succeeded
}

// subjectOf describes a job, leaving out a payload or meta that must not be stored.
func (t *Tracker) subjectOf(process string, job *core.Job) jobrecord.Subject {
	s := jobrecord.Subject{Job: job, Process: process, Place: t.locate(process), Step: job.Attempt + job.Meta.Deferred()}
	s.Identity, s.Repeatable = jobrecord.IdentityOf(job)
	s.IsEvent = job.Origin() != nil && job.Meta.Get("cloudevents") != nil
	s.Publisher = job.Meta.String(jobmeta.PublishedBy)
	metaFits := len(job.Meta.JSON()) <= t.options.MaxValueSize
	s.HasPayload = metaFits && !t.options.OmitPayloads && max(len(job.Payload), originSize(job)) <= t.options.MaxValueSize
	if s.HasPayload {
		return s
	}
	refined := s.RefinedRevision()
	s.Job = &core.Job{V: job.V, ID: job.ID, Type: job.Type, Attempt: job.Attempt, MaxAttempts: job.MaxAttempts, CreatedAt: job.CreatedAt}
	if refined != s.Revision {
		s.Job.SetCreated(time.UnixMicro(refined))
	}
	s.MetaOmitted = !metaFits
	if metaFits {
		s.Job.Meta = job.Meta
		// This gives the job its own copy of the meta. The original would keep the whole body in memory.
		jobrecord.SetRevision(s.Job, s.Revision)
	}
	return s
}

// originSize returns the bytes of the original message that is stored with a job's payload.
func originSize(job *core.Job) int {
	origin := job.Origin()
	if origin == nil {
		return 0
	}
	size := len(origin.Body) + len(origin.Key)
	for _, header := range origin.Headers {
		size += len(header.Name) + len(header.Value)
	}
	return size
}

func (t *Tracker) trackHandler(next core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		r, err := t.start(ctx)
		switch {
		case err != nil:
			jobrun.Cancel(ctx)
			return err
		case r == nil:
			return next(ctx, job)
		case r.hooks.finishesInTx.Load():
			err = cmp.Or(r.confirm(ctx, confirmTimeout), postponeIfExpired(job))
			if err != nil {
				return err
			}
		}
		return next(jobrun.WithReporter(ctx, r), job)
	}
}

// start records the start of a handler, unless its job was cancelled just before.
func (t *Tracker) start(ctx context.Context) (*run, error) {
	job, now := core.DeliveredJob(ctx), t.uniqueNow()
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.runs[job]
	switch {
	case r == nil:
		return nil, nil
	case r.cancelled:
		return r, jobrun.ErrCancelled
	default:
		r.ctx = ctx
		r.started = now
		r.renewed = now
		r.pending = nil
		r.updateLocked()
	}
	return r, nil
}

// listen records why a job waits.
func (t *Tracker) listen(ev *core.Event) {
	if ev.Kind != eventkind.Waiting {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	// Another reason must not replace a promise before Republish has read it.
	if r := t.runs[ev.Job]; r != nil && r.ctx == nil && time.Since(r.promisedAt) > promiseWait {
		r.noteWaitingLocked(ev.Reason)
	}
}

func (r *run) noteWaitingLocked(reason string) {
	r.started = r.tracker.uniqueNow()
	r.pending = nil
	u := r.updateLocked()
	if u != nil {
		u.Attempt.Outcome = core.OutcomeReleased
		u.Waiting = true
		u.Reason = reason
		// The update is queued now, because the job's outcome would otherwise be written first.
		r.tracker.buffer.queue(u)
	}
}
