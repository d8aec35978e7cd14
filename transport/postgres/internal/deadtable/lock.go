package deadtable

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// replayLease is how long a crashed replay blocks other replays.
const replayLease = 4 * time.Second

var _ deadops.Excluder = (*Store)(nil)

// Exclude acquires the replay lock. It waits long enough for a crashed replay's lock to expire.
func (l *Store) Exclude(ctx context.Context) (context.Context, func(), error) {
	lock := lease.NewTask(l.db, l.queue, l.queue, "replay")
	errLocked := fmt.Errorf("another replay of %s is running: try again when it has finished", l.queue)
	deadline := time.Now().Add(replayLease + time.Second)
	for {
		isLastTry := time.Now().After(deadline)
		taken, err := lock.Take(ctx, replayLease)
		if err != nil {
			return nil, nil, l.wrap("lock", err)
		}
		if taken {
			break
		}
		if isLastTry {
			return nil, nil, errLocked
		}
		if !wait.Sleep(ctx, replayLease/20) {
			return nil, nil, ctx.Err()
		}
	}
	held, cancel := context.WithCancelCause(ctx)
	stopRenewing := wait.Every(held, replayLease/4, func() {
		renewed, err := lock.Renew(held)
		if err == nil && !renewed {
			cancel(errLocked)
		}
	})
	return held, func() {
		cancel(nil)
		stopRenewing()
		lock.Release(ctx)
	}, nil
}
