package reconcile

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// A scan can miss a job that is being moved. RabbitMQ does not count the batch that a move holds, and a scan does not
// read the addresses of another process. So a move announces itself in the state store. Meanwhile no job of its source
// process counts as gone.

func movingTopic(process string) state.Topic { return state.Topic{Kind: "moving", Name: process} }

func (r *Reconciler) isMoving(ctx context.Context, process string) bool {
	store, err := r.Stores.HostsState("moves")
	if err != nil {
		return false
	}
	moves, err := state.ReadReports[bool](ctx, store.Quiet(), movingTopic(process))
	return err != nil || len(moves) > 0
}

func (r *Reconciler) answerChange(kind host.ChangeKind) host.Answer {
	if kind != host.Move {
		return host.Answer{} // A survey keeps nothing for a job, and the features skip the jobs that have changed during it.
	}
	a := &announcement{reconciler: r, owner: state.NewOwner()}
	return host.Answer{Prepare: a.renew, Finish: a.end}
}

// announcement is the report that marks one move as running.
type announcement struct {
	reconciler *Reconciler
	owner      string
	renewedAt  time.Time
}

func (a *announcement) renew(ctx context.Context, c *host.Change) error {
	if time.Since(a.renewedAt) > Interval {
		a.renewedAt = time.Now()
		a.write(ctx, c.Process, maxCooldown)
	}
	return nil
}

func (a *announcement) end(ctx context.Context, c *host.Change) {
	if !a.renewedAt.IsZero() {
		a.write(ctx, c.Process, 0)
	}
}

func (a *announcement) write(ctx context.Context, process string, lifetime time.Duration) {
	store, err := a.reconciler.Stores.HostsState("moves")
	if err == nil {
		// A store that is down allows no survey either.
		_ = store.Quiet().WriteReport(ctx, movingTopic(process), a.owner, lifetime, true)
	}
}
