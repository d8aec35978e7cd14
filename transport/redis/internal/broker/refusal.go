package broker

import (
	"context"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/writeerr"
)

// maxRefusals bounds the wait for one of the pool's open connections to about two seconds.
const maxRefusals = 12

var refusalPauses = backoff.Policy{First: 10 * time.Millisecond, Limit: 250 * time.Millisecond}

// admittedCall has its place in a pool, which the handshake of its connection shares.
type admittedCall struct {
	pool *nodePool
	// wasRefused means that the server is at maxclients, and has closed the connection without reading from it.
	wasRefused atomic.Bool
	// lacksHandshake means that a new connection has failed before the call's commands were written.
	lacksHandshake atomic.Bool
}

func (c *admittedCall) shakeHands(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error {
	err := send(ctx, cmds)
	if indexError(cmds, writeerr.MaxClientsReply) >= 0 {
		c.wasRefused.Store(true)
	}
	c.lacksHandshake.Store(err != nil && !IsReply(err))
	return err
}

// sendAdmitted makes do with the open connections if the server grants no further one.
func (n *nodePool) sendAdmitted(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error {
	call := &admittedCall{pool: n}
	ctx = context.WithValue(ctx, admittedKey{}, call)
	for refusals := 1; ; refusals++ {
		err := send(ctx, cmds)
		wasRefused := call.wasRefused.Swap(false)
		if call.lacksHandshake.Swap(false) && err != nil && !wasRefused {
			return failAll(cmds, unsentError{err})
		}
		if err == nil || !wasRefused || refusals > maxRefusals || n.bare.PoolStats().TotalConns == 0 {
			return err
		}
		if !wait.Sleep(ctx, refusalPauses.Step(refusals)) {
			return err
		}
		for _, cmd := range cmds {
			cmd.SetErr(nil)
		}
	}
}
