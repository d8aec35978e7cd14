package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/wait"
)

// replayLease is how long a crashed replay blocks other replays.
const replayLease = 4 * time.Second

// The replay lock of queue $1 is a lease with the holder $2. Its id is negative, unlike that of a source.
const (
	replayLockID = `(hashtextextended($1, 0) | (1::bigint << 63))`

	takeReplayLock = `INSERT INTO {schema}.consumer_leases AS lease (id, queue, holder, duration, expires_at)
		VALUES (` + replayLockID + `, $1, $2, $3::bigint * interval '1 microsecond', clock_timestamp() + $3::bigint * interval '1 microsecond')
		ON CONFLICT (id) DO UPDATE SET holder = excluded.holder, expires_at = excluded.expires_at WHERE lease.expires_at < now()`

	renewReplayLock = `UPDATE {schema}.consumer_leases SET expires_at = clock_timestamp() + duration WHERE id = ` + replayLockID + ` AND holder = $2`

	releaseReplayLock = `DELETE FROM {schema}.consumer_leases WHERE id = ` + replayLockID + ` AND holder = $2`
)

var _ deadletter.Excluder = (*deadLetters)(nil)

// Exclude acquires the replay lock. It waits long enough for a crashed replay's lock to expire.
func (l *deadLetters) Exclude(ctx context.Context) (context.Context, func(), error) {
	db := l.driver.work
	holder := holderName(fmt.Sprintf("replay %d", newToken()))
	errLocked := fmt.Errorf("another replay of %s is running: try again when it has finished", l.queue)
	deadline := time.Now().Add(replayLease + time.Second)
	for taken := int64(0); taken == 0; {
		isLastTry := time.Now().After(deadline)
		err := run(ctx, db, counted(&taken, takeReplayLock, l.queue, holder, replayLease.Microseconds()))
		switch {
		case err != nil:
			return nil, nil, l.wrap("lock", err)
		case taken > 0:
		case isLastTry:
			return nil, nil, errLocked
		case !wait.Sleep(ctx, replayLease/20):
			return nil, nil, ctx.Err()
		}
	}
	held, cancel := context.WithCancelCause(ctx)
	stopRenewing := wait.Every(held, replayLease/4, func() {
		var renewed int64
		err := run(held, db, counted(&renewed, renewReplayLock, l.queue, holder))
		if err == nil && renewed == 0 {
			cancel(errLocked)
		}
	})
	return held, func() {
		cancel(nil)
		stopRenewing()
		_ = run(context.WithoutCancel(ctx), db, pgsql.Exec(releaseReplayLock, l.queue, holder)) // otherwise it expires
	}, nil
}
