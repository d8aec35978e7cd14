package track

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// outageWait is how long into an outage jobs wait under OutageRun.
// A lookup waits as long for its answer.
const outageWait = recordstore.LookupTimeout

// skipsLookups reports whether jobs start without a check for cancellation.
func (h *hooks) skipsLookups() bool { return !h.required && h.lookups.Outage() >= outageWait }

// deliveryOf is subjectOf for a job that a worker holds.
func (h *hooks) deliveryOf(ticket *core.Ticket) jobrecord.Subject {
	s, d := h.subjectOf(h.process, ticket.Job()), ticket.Delivery()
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
	runs := make([]*run, len(tickets))
	var added []*run
	for i, ticket := range tickets {
		runs[i], _ = ticket.Value.(*run)
		if runs[i] == nil {
			runs[i] = &run{tracker: h.Tracker, hooks: h, ticket: ticket, Subject: h.deliveryOf(ticket)}
			ticket.Value = runs[i]
			added = append(added, runs[i])
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hosted[h.process] = true
	for _, r := range added {
		h.runs[r.ticket.Job()] = r
	}
	return runs
}

func jobIDs(tickets []*core.Ticket) []string {
	ids := make([]string, len(tickets))
	for i, ticket := range tickets {
		ids[i] = ticket.Job().ID
	}
	return ids
}

// admit drops cancelled jobs.
func (h *hooks) admit(ctx context.Context, tickets []*core.Ticket) error {
	runs := h.runsOf(tickets)
	if h.skipsLookups() || (!h.required && len(tickets) == 0) {
		return nil
	}
	if h.required && h.writes.Prolonged() { // A job that starts now could not finish.
		return errUnrecorded
	}
	if len(tickets) == 0 && !h.isCheckDue() {
		return nil
	}
	markers, err := h.lookUpBeforeStart(ctx, runs)
	if err != nil && h.skipsLookups() {
		return nil
	}
	if err != nil && !h.required {
		for _, ticket := range tickets {
			ticket.Wait(core.Wait{Reason: "store unavailable", Retry: watchInterval})
		}
		return nil
	}
	h.applyMarkers(markers, runs)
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
	runs := make([]*run, len(tickets))
	for i, ticket := range tickets {
		runs[i] = ticket.Value.(*run)
	}
	markers, err := h.lookUpBeforeStart(ctx, runs)
	h.applyMarkers(markers, runs)
	if slices.ContainsFunc(runs, func(r *run) bool { return r.isHeldBack(markers[r.Job.ID]) }) {
		return errBeingReplaced
	}
	return storeError(err)
}

func (h *hooks) cancelled(ctx context.Context, tickets []*core.Ticket) []bool {
	markers, _ := h.lookUp(ctx, jobIDs(tickets)) // the engine asks again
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
