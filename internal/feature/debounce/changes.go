package debounce

import (
	"context"

	"github.com/goconsumer/consumer/internal/host"
)

func (deps Deps) answerChange(kind host.ChangeKind) host.Answer {
	switch kind {
	case host.Empty, host.Erase:
		return host.Answer{Prepare: deps.drop}
	case host.Cancel:
		return host.Answer{} // The worker that drops the message ends its part in the burst.
	case host.Retry, host.Reschedule, host.Edit, host.Move:
		return host.Answer{} // A waiting job carries its sequence number, which its delivery confirms.
	case host.Replay:
		return host.Answer{} // A replay belongs to no burst.
	}
	return host.Answer{}
}

// drop records that jobs leave their queue without a run.
func (deps Deps) drop(ctx context.Context, change *host.Change) error {
	if change.Place != host.InQueue || deps.StateConfig().State == nil {
		return nil
	}
	k := keys{process: change.Process}
	var ends []deliveryEnd
	for _, job := range change.Jobs {
		end, isInBurst := k.dropped(job.Old)
		mayHaveReplacement := job.IsStale && change.Kind == host.Empty
		if isInBurst && !mayHaveReplacement {
			ends = append(ends, end)
		}
	}
	if len(ends) == 0 {
		return nil
	}
	shared, err := deps.Stores.State()
	if err != nil {
		return err
	}
	return storeOn(shared).finish(ctx, ends)
}
