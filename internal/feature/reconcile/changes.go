package reconcile

import (
	"context"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// A move holds each batch where RabbitMQ does not count it, and a look knows no address of another process.
// So a move announces itself, and no job of its source is gone meanwhile.

func movingTopic(process string) state.Topic { return state.Topic{Kind: "moving", Name: process} }

func (r *Reconciler) isMoving(ctx context.Context, process string) bool {
	store, err := r.service.HostsState("moves")
	if err != nil {
		return false
	}
	moves, err := state.ReadReports[bool](ctx, store.Quiet(), movingTopic(process))
	hasFailed := err != nil && !state.IsDenied(err)
	return hasFailed || len(moves) > 0
}

var answerChange = host.Unaffected("it looks at the queues themselves")
