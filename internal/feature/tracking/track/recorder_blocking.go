package track

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// resumed implements core.Stage.Resumed. After an error it selects no job, and the engine asks again.
func (h *hooks) resumed(ctx context.Context, tickets []*core.Ticket) []bool {
	if !h.recorder.health.isUp() { // The outcome of a resumed run may still be in the buffer, and the job would run again and again.
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	ids := jobIDs(tickets)
	loaded, err := h.recorder.store.Load(ctx, ids)
	if err != nil {
		return nil
	}
	resumed := make([]bool, len(tickets))
	for i := range loaded.Envelopes {
		n, err := jobrecord.Read(ids[i], loaded.Entries, i)
		if err != nil {
			continue
		}
		records := n.VisibleIn(h.process)
		resumed[i] = slices.ContainsFunc(records, func(e *jobrecord.Edit) bool { return e.Reason == jobrecord.ReasonResumed })
		looksReady := len(records) == 1 && records[0].State == jobrecord.StateInactive && records[0].Reason == ""
		if n.Empty() || looksReady {
			h.recordBlocker(tickets[i])
		}
	}
	return resumed
}

// recordBlocker repairs a record that has expired, or of which the store has lost all or the latest writes. Nobody
// could retry the job otherwise.
func (h *hooks) recordBlocker(ticket *core.Ticket) {
	job, now := ticket.Job(), h.recorder.uniqueNow()
	u := &update{Update: jobrecord.Update{Subject: h.deliveryOf(ticket), At: now, BlocksKey: true}}
	u.Attempt = jobrecord.Attempt{Number: job.Attempt, Outcome: core.OutcomeRequeued, Error: job.Meta.String("lastError"), FinishedAt: now}
	h.recorder.buffer.add(u)
}
