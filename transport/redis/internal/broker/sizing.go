package broker

import (
	"context"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/poolsize"
)

const (
	// growAfter is how long commands wait for an open connection before the pool opens another.
	growAfter = 50 * time.Millisecond
	// poolUsers are the driver, the state store and the tracking store.
	poolUsers = 3
)

type (
	urgentKey   struct{}
	admittedKey struct{}
)

// Urgent returns a context whose commands go before the others that wait for a connection.
func Urgent(ctx context.Context) context.Context { return context.WithValue(ctx, urgentKey{}, true) }

// nodePool is the connections to one server. Their number follows the load.
type nodePool struct {
	// bare has none of the hooks that limit commands.
	bare     *goredis.Client
	limiter  *poolsize.Limiter
	endpoint *Endpoint
}

// newNodePool must precede the client's hooks. Its timer ends by itself once the client is unused.
func newNodePool(client *goredis.Client, endpoint *Endpoint) *nodePool {
	n := &nodePool{bare: client.WithTimeout(CommandTimeout), endpoint: endpoint}
	n.limiter = poolsize.NewLimiter(growAfter, n.closeSpare)
	n.limiter.LiftLimit() // A command such as status makes all its calls at once, and has little time.
	return n
}

// newUser returns a client that has up to size connections of the pool, whatever its other users do. Closing it
// closes the pool.
func (n *nodePool) newUser(size int) *goredis.Client {
	client := n.bare.WithTimeout(CommandTimeout)
	n.addHooks(client, size)
	return client
}

func (n *nodePool) addHooks(client *goredis.Client, size int) {
	client.AddHook(hook(retryReadOnly))
	client.AddHook(limitBackground())
	client.AddHook(n.limit(size))
}

// limit returns the innermost hook of one user.
func (n *nodePool) limit(size int) hook {
	places := make(chan struct{}, size)
	return func(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error {
		call, _ := ctx.Value(admittedKey{}).(*admittedCall)
		if call != nil && call.pool == n {
			return call.shakeHands(ctx, cmds, send)
		}
		err := takePlace(ctx, places)
		if err != nil {
			return failAll(cmds, unsentError{err})
		}
		defer func() { <-places }()
		err = n.limiter.Acquire(ctx, ctx.Value(urgentKey{}) != nil)
		if err != nil {
			return failAll(cmds, unsentError{err})
		}
		defer n.limiter.Release()
		err = n.sendAdmitted(ctx, cmds, send)
		if err != nil {
			n.endpoint.noteDenials(ctx, cmds)
		}
		return err
	}
}

func takePlace(ctx context.Context, places chan struct{}) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	select {
	case places <- struct{}{}:
		return nil
	default:
	}
	select {
	case places <- struct{}{}:
		return nil
	case <-time.After(CommandTimeout):
		return goredis.ErrPoolTimeout
	case <-ctx.Done():
		return ctx.Err()
	}
}

func failAll(cmds []goredis.Cmder, err error) error {
	for _, cmd := range cmds {
		cmd.SetErr(err)
	}
	return err
}

// closeSpare closes idle connections until the pool has no more than it needs. An idle worker can go without a
// pooled command for longer than the limiter waits, so the pool is never emptied.
//
// go-redis has no call for this, but drops a connection that fails. The server closes it at the first QUIT, which
// every user may send, and so the second one fails.
func (n *nodePool) closeSpare(needed int) {
	ctx, cancel := context.WithTimeout(context.Background(), CommandTimeout)
	defer cancel()
	stats := n.bare.PoolStats()
	spare := int(stats.TotalConns) - max(needed, poolsize.MinLimit)
	for range min(spare, int(stats.IdleConns)) {
		pipe := n.bare.Pipeline()
		pipe.Do(ctx, "QUIT")
		pipe.Do(ctx, "QUIT")
		_, _ = pipe.Exec(ctx)
	}
}
