package webhook

import (
	"context"
	"maps"
	"time"

	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/state"
)

// aftermath is how long a problem must outlast the one that has explained it. A failure rate, for
// example, stays high for a while after a circuit breaker has closed.
const aftermath = outcome.RetryWindow + time.Minute

// hiddenProblems are those that another problem has explained lately. They pass from one sender to the
// next, because the deploy that removes a cause also replaces the sender.
type hiddenProblems struct {
	// lastAt has a time for each problem id.
	lastAt map[string]time.Time
	// inherited is set once the times of the previous sender are read.
	inherited bool
}

// update adds the ids that a check has left out. After an error of the store, a later call makes up for it.
func (h *hiddenProblems) update(ctx context.Context, l *ledger, ids []string, now time.Time) {
	topic := state.Topic{Kind: "notify_hidden", Name: l.topic.Name}
	if !h.inherited {
		reports, err := state.ReadReports[map[string]time.Time](ctx, l.store(), topic)
		h.inherited = err == nil
		for _, report := range reports {
			maps.Copy(h.lastAt, report.Value)
		}
	}
	for _, id := range ids {
		h.lastAt[id] = now
	}
	maps.DeleteFunc(h.lastAt, func(_ string, at time.Time) bool { return now.Sub(at) >= aftermath })
	if h.inherited && len(ids) > 0 {
		_ = l.store().WriteReport(ctx, topic, "sender", aftermath, h.lastAt)
	}
}
