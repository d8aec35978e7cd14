package deadlist

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// lockTTL is how long a crashed replay blocks other replays.
const lockTTL = 4 * time.Second

// Lock acquires a queue's replay lock and renews it until unlock. It waits long enough for
// the lock of a crashed replay to expire. held ends if the lock is lost.
func Lock(ctx context.Context, q *broker.Queue) (held context.Context, unlock func(), err error) {
	key, token := q.Keys.Dead+":replay", rand.Text()
	errLocked := fmt.Errorf("another replay of %s is running: try again when it has finished", q.Keys.Dead)
	for deadline := time.Now().Add(lockTTL + time.Second); ; {
		acquired, err := q.Client().SetNX(ctx, key, token, lockTTL).Result()
		if acquired {
			break
		}
		switch {
		case err != nil:
			return nil, nil, q.WrapSetup("take the replay lock of "+q.Keys.Dead, err)
		case time.Now().After(deadline):
			return nil, nil, errLocked
		case !wait.Sleep(ctx, lockTTL/20):
			return nil, nil, ctx.Err()
		}
	}
	held, cancel := context.WithCancelCause(ctx)
	stopRenewing := wait.Every(held, lockTTL/4, func() {
		// The script returns false if the lock is lost, and go-redis reports that as Nil.
		if script.RenewLock.Run(held, q.Client(), []string{key}, token, lockTTL.Milliseconds()).Err() == goredis.Nil {
			cancel(errLocked)
		}
	})
	return held, func() {
		cancel(nil)
		stopRenewing()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), broker.CommandTimeout)
		defer cancel()
		_ = script.ReleaseLock.Run(ctx, q.Client(), []string{key}, token).Err() // otherwise it expires
	}, nil
}
