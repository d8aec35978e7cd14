package broker

import (
	"context"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// If all sources of a host started or reclaimed at once, that would look like load, and the pool
// would grow on every node. So commands that no job waits for take turns on a few connections.
const (
	backgroundConns = 2
	// Patience is the usual wait for one of them. A slow server then gets the whole pool.
	Patience = time.Second
)

type patienceKey struct{}

// InBackground returns a context whose commands wait for one of those connections, each for at most patience.
func InBackground(ctx context.Context, patience time.Duration) context.Context {
	return context.WithValue(ctx, patienceKey{}, patience)
}

// limitBackground returns the hook of one node. It must follow the hooks that resend, so that a redirected
// command has left the semaphore of the first node.
func limitBackground() hook {
	semaphore := make(chan struct{}, backgroundConns)
	return func(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error {
		patience, _ := ctx.Value(patienceKey{}).(time.Duration)
		if patience == 0 {
			return send(ctx, cmds)
		}
		select {
		case semaphore <- struct{}{}:
			defer func() { <-semaphore }()
		case <-time.After(patience):
		case <-ctx.Done():
		}
		return send(InBackground(ctx, 0), cmds) // the handshake of a new connection passes this hook too
	}
}
