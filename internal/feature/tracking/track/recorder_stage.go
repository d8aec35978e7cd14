package track

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// outageWait is how long into an outage jobs wait under OutageRun.
// A lookup waits as long for its answer.
const outageWait = recordstore.LookupTimeout

// skipsLookups reports whether jobs start without a check for cancellation.
func (h *hooks) skipsLookups() bool {
	return !h.required && h.recorder.health.lookups.Outage() >= outageWait
}

// deliveryOf is subjectOf for a job that a worker holds.
func (h *hooks) deliveryOf(ticket *core.Ticket) jobrecord.Subject {
	s, d := h.recorder.subjectOf(h.site, ticket.Job()), ticket.Delivery()
	s.RunID = rand.Int64() | 1
	s.Redelivered = ticket.Redelivered()
	// A broker that is a log keeps the message for other readers.
	s.Repeatable = s.Repeatable || d.Lane != "" || d.Ref != ""
	s.MaxAttempts = ticket.MaxAttempts()
	if s.Foreign {
		transport, queue := ticket.Queue()
		s.Queue = transport + "/" + queue
	}
	return s
}

// runsOf returns the runs of tickets, and registers those that are new.
func (h *hooks) runsOf(tickets []*core.Ticket) []*run {
	defer h.recorder.background.keepAwake() // The watch that this starts must find the runs.
	runs := make([]*run, len(tickets))
	var added []*run
	for i, ticket := range tickets {
		runs[i], _ = ticket.Value.(*run)
		if runs[i] == nil {
			runs[i] = &run{recorder: h.recorder, hooks: h, ticket: ticket, Subject: h.deliveryOf(ticket)}
			ticket.Value = runs[i]
			added = append(added, runs[i])
		}
	}
	h.recorder.mu.Lock()
	defer h.recorder.mu.Unlock()
	h.recorder.hosted[h.process] = true
	for _, r := range added {
		h.recorder.runs[r.ticket.Job()] = r
	}
	return runs
}

func jobIDs(tickets []*core.Ticket) []string {
	return slicex.Map(tickets, func(ticket *core.Ticket) string { return ticket.Job().ID })
}

// admit drops cancelled jobs.
func (h *hooks) admit(ctx context.Context, tickets []*core.Ticket) error {
	runs := h.runsOf(tickets)
	if h.skipsLookups() || (!h.required && len(tickets) == 0) {
		return nil
	}
	if h.required && h.recorder.health.writes.Prolonged() { // A job that starts now could not finish.
		return errUnrecorded
	}
	if len(tickets) == 0 && !h.recorder.health.isCheckDue() {
		return nil
	}
	markers, err := h.recorder.lookUpBeforeStart(ctx, runs)
	if err != nil && h.skipsLookups() {
		return nil
	}
	if err != nil && !h.required {
		for _, ticket := range tickets {
			ticket.Wait(core.Wait{Reason: "store unavailable", Retry: watchInterval})
		}
		return nil
	}
	h.recorder.applyMarkers(markers, runs)
	for _, r := range runs {
		if markers[r.Job.ID].Replaces(&r.Subject) {
			r.ticket.Reject(replacedError{})
		}
		if r.isHeldBack(markers[r.Job.ID]) {
			r.ticket.Wait(core.Wait{Reason: reasonBeingChanged, Key: r.Job.ID, Stay: true, Retry: heldRetry})
		}
	}
	return storeError(err)
}

// recheck is admit for jobs that are registered and may be completing.
func (h *hooks) recheck(ctx context.Context, tickets []*core.Ticket) error {
	if h.skipsLookups() {
		return nil
	}
	runs := slicex.Map(tickets, func(ticket *core.Ticket) *run { return ticket.Value.(*run) })
	markers, err := h.recorder.lookUpBeforeStart(ctx, runs)
	h.recorder.applyMarkers(markers, runs)
	if slices.ContainsFunc(runs, func(r *run) bool { return r.isHeldBack(markers[r.Job.ID]) }) {
		return errBeingReplaced
	}
	return storeError(err)
}

func (h *hooks) cancelled(ctx context.Context, tickets []*core.Ticket) []bool {
	markers, _ := h.recorder.health.lookUp(ctx, jobIDs(tickets)) // the engine asks again
	cancelled := make([]bool, len(tickets))
	for i, ticket := range tickets {
		cancelled[i], _ = markers[ticket.Job().ID].Cancels(new(h.deliveryOf(ticket)))
	}
	return cancelled
}

// replacedError is the cancellation of a delivery that a marker replaces.
type replacedError struct{}

func (replacedError) Error() string { return "a later message of the job has replaced this one" }

func (replacedError) Unwrap() error { return jobrun.ErrCancelled }

func (rec *Recorder) trackHandler(next core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		r, err := rec.start(ctx)
		switch {
		case err != nil:
			jobrun.Cancel(ctx)
			return err
		case r == nil:
			return next(ctx, job)
		case r.hooks.finishesInTx.Load():
			err = r.confirmBeforeHandler(ctx, job)
			if err != nil {
				return err
			}
		}
		return next(jobrun.WithReporter(ctx, r), job)
	}
}

// start records the start of a handler, unless its job was cancelled just before.
func (rec *Recorder) start(ctx context.Context) (*run, error) {
	job, now := core.DeliveredJob(ctx), rec.uniqueNow()
	rec.mu.Lock()
	defer rec.mu.Unlock()
	r := rec.runs[job]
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
func (rec *Recorder) listen(ev *core.Event) {
	if ev.Kind != eventkind.Waiting {
		return
	}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	// Another reason must not replace a promise before Actions.Lock has read it.
	if r := rec.runs[ev.Job]; r != nil && r.ctx == nil && time.Since(r.promisedAt) > promiseWait {
		r.noteWaitingLocked(ev.Reason)
	}
}
