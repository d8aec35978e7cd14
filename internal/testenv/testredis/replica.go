package testredis

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// IsReplicated writes a key that is gone at once and says whether a replica has confirmed
// that within two seconds. Before its first word a replica counts as in sync for clients
// that have written nothing.
func IsReplicated(ctx context.Context, client *redis.Client) bool {
	var confirmed *redis.Cmd
	_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.Set(ctx, "probe", "", time.Millisecond)
		p.Ping(ctx) // WAIT is for what was written before the command before it
		confirmed = p.Do(ctx, "WAIT", 1, 2000)
		return nil
	})
	return err == nil && confirmed.Val() == int64(1)
}
