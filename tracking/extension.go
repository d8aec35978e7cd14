package tracking

import (
	"bytes"
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Extension returns the hooks that track the jobs of a process. Give it to the process's
// engines and publishers. Workers, clients and the command line do this themselves.
func (t *Tracker) Extension(process string) core.Extension {
	return core.Extension{
		Check:      func(ctx context.Context, jobs []*core.Job) []error { return t.check(ctx, process, jobs) },
		Middleware: func(next core.Handler) core.Handler { return t.trackHandler(process, next) },
		Publish:    func(next core.PublishFunc) core.PublishFunc { return t.trackPublish(process, next) },
		Listener:   t.listen,
	}
}

// subjectOf describes a job, leaving out a payload or meta that must not be stored.
func (t *Tracker) subjectOf(process string, job *core.Job) subject {
	s := subject{job: job, process: process, revision: revisionOf(job), step: job.Attempt + job.Meta.Deferred()}
	metaFits := len(job.Meta.JSON()) <= t.options.MaxValueSize
	s.hasPayload = metaFits && !t.options.OmitPayloads && len(job.Payload) <= t.options.MaxValueSize
	if s.hasPayload {
		return s
	}
	s.job = &core.Job{V: job.V, ID: job.ID, Type: job.Type, Attempt: job.Attempt, MaxAttempts: job.MaxAttempts, CreatedAt: job.CreatedAt}
	if metaFits {
		s.job.Meta = job.Meta
		setRevision(s.job, s.revision) // makes a copy; the original keeps the whole body in memory
	}
	return s
}

func (t *Tracker) trackPublish(process string, next core.PublishFunc) core.PublishFunc {
	return func(ctx context.Context, jobs []core.Outgoing) []error {
		for _, out := range jobs {
			if out.Job.Meta.Get(revisionKey) == nil {
				setRevision(out.Job, t.uniqueNow().UnixMicro())
			}
		}
		errs := next(ctx, jobs)
		for i, out := range jobs {
			if errs == nil || errs[i] == nil {
				t.Published(ctx, process, out)
			}
		}
		return errs
	}
}

// Published records a job that reached a queue without passing the Extension, such as a
// replayed dead letter.
func (t *Tracker) Published(ctx context.Context, process string, out core.Outgoing) {
	job, now := *out.Job, time.Now()
	u := &update{subject: t.subjectOf(process, &job), at: now, runAt: now.Add(out.Delay)}
	u.job.Payload = bytes.Clone(u.job.Payload) // the caller may reuse its buffer
	t.awaitRoom(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enqueueLocked(u)
}

func (t *Tracker) trackHandler(process string, next core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		r, cancelled := t.start(ctx, process)
		if cancelled {
			core.Cancel(ctx)
			return core.ErrCancelled
		}
		defer r.returned.Store(true)
		return next(core.WithReporter(ctx, r), job)
	}
}

// start records the start of a handler, unless its job was cancelled after the fetch.
func (t *Tracker) start(ctx context.Context, process string) (r *run, cancelled bool) {
	job, now := core.DeliveredJob(ctx), t.uniqueNow()
	t.mu.Lock()
	defer t.mu.Unlock()
	if r = t.runs[job]; r == nil {
		r = t.newRun(process, job, now)
		t.runs[job] = r
	}
	if !r.cancelled {
		r.ctx, r.started, r.seen = ctx, now, now
		r.updateLocked()
	}
	return r, r.cancelled
}

// listen records an outcome once the broker has confirmed it.
func (t *Tracker) listen(ev *core.Event) {
	if ev.Job == nil || ev.Kind != core.EventFinished && ev.Kind != core.EventStale {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.runs[ev.Job]
	if r == nil { // decided before the batch check
		r = t.newRun(ev.Process, ev.Job, ev.Time)
	}
	delete(t.runs, ev.Job)
	r.finishLocked(ev)
}
