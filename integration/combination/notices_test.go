package combination

import (
	"context"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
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
			if state.Key("idempotency", process, id.(string)) == key {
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
		if _, ran := m.notices.handled.Load(id); !ran {
			m.errorf("the notice %s never ran", id)
		}
	}
	for _, value := range m.notices.handled.Range {
		job := value.(script)
		isExplained := job.Step != ""
		for _, p := range m.publishes {
			isExplained = isExplained || p.Serial == job.Serial && m.mayBeCancelled(p)
		}
		if !isExplained {
			m.errorf("there is a notice for #%d, which nobody cancelled", job.Serial)
		}
	}
}
