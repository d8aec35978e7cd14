package track

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

// outcomesPerRoomCheck is the number of outcomes that are queued between two waits for room in the buffer.
const outcomesPerRoomCheck = 16

var errUnrecorded = storeError(errors.New("outcomes cannot be recorded"))

// complete records outcomes, and waits through a short outage. They stay buffered if it gives up.
func (h *hooks) complete(ctx context.Context, tickets []*core.Ticket) {
	runs := h.runsOf(tickets)
	defer func() {
		h.recorder.mu.Lock()
		defer h.recorder.mu.Unlock()
		for _, ticket := range tickets {
			delete(h.recorder.runs, ticket.Job())
		}
	}()
	for i, r := range runs {
		if i%outcomesPerRoomCheck == 0 {
			h.recorder.buffer.awaitRoom(ctx)
		}
		r.finish(false)
	}
	if h.commit(ctx) && !h.followUpWrites(tickets) {
		h.commit(ctx) // This writes the discards of cancelled jobs.
	}
}

// commit writes the queued updates and reports whether it succeeded.
func (h *hooks) commit(ctx context.Context) bool {
	if h.skipsLookups() || h.recorder.health.writes.Prolonged() {
		return false
	}
	err := storehealth.Retry(ctx, func() error { return h.recorder.buffer.flushQueued(ctx) }, h.recorder.health.writes.Prolonged)
	return err == nil
}

// confirmOutcomes keeps jobs unacknowledged until the background writer has stored what complete has left to it.
func (h *hooks) confirmOutcomes(_ context.Context, tickets []*core.Ticket) error {
	if !h.followUpWrites(tickets) {
		return errUnrecorded
	}
	return nil
}

// followUpWrites looks at what the writes of completed jobs have found. A job whose record has turned out to be cancelled
// is discarded instead of being retried or dead-lettered, for which it queues a second write. isDone means that no write is left.
func (h *hooks) followUpWrites(tickets []*core.Ticket) (isDone bool) {
	areRecorded := true
	var cancelled []*run
	h.recorder.mu.Lock()
	for _, ticket := range tickets {
		r := ticket.Value.(*run)
		u := r.outcome
		if u == nil {
			continue
		}
		switch {
		case h.recorder.buffer.written < r.outcomeWritten:
			areRecorded = false
		case u.FoundCancelled && u.Reason != jobrun.ReasonCancelled && u.Attempt.Outcome != core.OutcomeSuccess && !r.wasFoundCancelled:
			r.wasFoundCancelled = true
			cancelled = append(cancelled, r)
		}
	}
	h.recorder.mu.Unlock()
	for _, r := range cancelled {
		const discardAsCancelled = true
		r.finish(discardAsCancelled)
	}
	return areRecorded && cancelled == nil
}
