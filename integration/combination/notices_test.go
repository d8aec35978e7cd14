package combination

import (
	"context"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/core"
)

const noticeType = "consumer.cancelled"

// notices follows the jobs of cancel_notices by their ids. The other rules do not see these jobs.
type notices struct {
	confirmed sync.Map
	// handled has the script of the cancelled job.
	handled sync.Map
}

func (n *notices) handle(_ context.Context, notice *core.Job) error {
	cancelled, err := core.Decode(notice.Payload)
	if err != nil {
		panic(err)
	}
	n.handled.Store(notice.ID, scriptOf(cancelled))
	return nil
}

// noticeSucceeded reports whether key is the idempotency key of a notice that has run.
func (m model) noticeSucceeded(key string) bool {
	if m.notices == nil {
		return false
	}
	for id := range m.notices.handled.Range {
		for _, process := range m.processes {
			if typedKey("idempotency", process, noticeType, id.(string)) == key {
				return true
			}
		}
	}
	return false
}

func (m model) noticesFollowCancellations() {
	if m.notices == nil {
		return
	}
	for id := range m.notices.confirmed.Range {
		_, hasRun := m.notices.handled.Load(id)
		m.expect(id, hasRun, "the notice %s never ran", id)
	}
	noticed := map[int]bool{}
	for id, value := range m.notices.handled.Range {
		job := value.(script)
		noticed[job.Serial] = true
		isExplained := job.Step != ""
		for _, p := range m.publishes {
			isExplained = isExplained || (p.Serial == job.Serial && m.mayBeCancelled(p))
		}
		m.expect(id, isExplained, "there is a notice for #%d, which nobody cancelled", job.Serial)
	}
	for _, p := range m.publishes {
		e := m.cancellation(p)
		sharesRecord := slices.ContainsFunc(m.publishes, func(other *publish) bool { return other != p && other.address == p.address })
		if e != nil && !sharesRecord && len(p.holdsBy(e.end)) == 0 && p.deadline == 0 && !m.mayBeCancelledBefore(p, e.index) {
			reason := m.mayMissStore(trackingStore, e.begin, e.end)
			m.expectUnless(reason, p, noticed[p.Serial], "%s was cancelled while it waited, but has no notice", p)
		}
	}
}
