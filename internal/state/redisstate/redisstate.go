// Package redisstate keeps the shared state in Redis. It runs the scripts of the features.
package redisstate

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/state"
)

// maxScriptCalls keeps one script short, since the same Redis may be the broker.
const maxScriptCalls = 256

// Backend is a state.Backend that hosts share.
type Backend struct {
	client    redis.UniversalClient
	release   func() error
	prefix    string
	overdraft bool
	sharded   atomic.Bool // a script may touch only one slot

	gauge       MemoryGauge
	unlimitedAt atomic.Int64 // Unix milliseconds; see Headroom
}

// New takes over a client. Keys start with prefix.
//
// With overdraft, scripts also write to a server that has reached maxmemory. A server that
// holds a queue needs this, because only running its jobs frees the memory.
func New(client redis.UniversalClient, prefix string, overdraft bool) *Backend {
	return NewShared(client, client.Close, prefix, overdraft)
}

// NewShared is New for a client of a driver. Close calls release instead of closing it.
func NewShared(client redis.UniversalClient, release func() error, prefix string, overdraft bool) *Backend {
	b := &Backend{client: client, release: release, prefix: state.RedisKey(prefix, ""), overdraft: overdraft}
	_, clustered := client.(*redis.ClusterClient)
	b.sharded.Store(clustered)
	return b
}

// Run implements state.ScriptRunner.
func (b *Backend) Run(ctx context.Context, script *state.Script, calls []state.Call) ([]string, error) {
	perCall := 1 + script.KeyCount() + len(calls[0].Keys) + len(calls[0].Args)
	size := max(min(maxScriptCalls, (state.MaxArguments-len(calls[0].Shared))/perCall), 1)
	if b.sharded.Load() {
		size = 1
	}
	chunks := slices.Collect(slices.Chunk(calls, size))
	cmds := make([]*redis.StringSliceCmd, len(chunks))
	for range 2 { // the second round sends the source to servers that lack it
		pipe := b.client.Pipeline()
		for i, chunk := range chunks {
			switch {
			case cmds[i] == nil:
				cmds[i] = b.command(ctx, "evalsha", script.Hash(), script, chunk)
			case redis.HasErrorPrefix(cmds[i].Err(), "NOSCRIPT"):
				cmds[i] = b.command(ctx, "eval", script.Source(), script, chunk)
			default:
				continue
			}
			_ = pipe.Process(ctx, cmds[i]) // it only queues the command
		}
		_, err := pipe.Exec(ctx)
		switch {
		case redis.HasErrorPrefix(err, "CROSSSLOT") && size > 1: // a sharded server behind one address
			b.sharded.Store(true)
			return b.Run(ctx, script, calls)
		case err != nil && !redis.HasErrorPrefix(err, "NOSCRIPT"):
			return nil, b.failure(ctx, err)
		}
	}
	replies := make([]string, 0, len(calls))
	for _, cmd := range cmds {
		part, err := cmd.Result()
		if err != nil {
			return nil, b.failure(ctx, err)
		}
		replies = append(replies, part...)
	}
	return replies, nil
}

func (b *Backend) failure(ctx context.Context, err error) error {
	return RefreshSlots(ctx, b.client, roleOf(b.prefix).Explain(err))
}

// command returns an EVAL or EVALSHA. Its arguments are pointers, which are not copied to the heap.
func (b *Backend) command(ctx context.Context, name, code string, script *state.Script, calls []state.Call) *redis.StringSliceCmd {
	keys, shared := script.Keys(b.prefix, calls), calls[0].Shared
	if len(keys) > 1 && len(calls) == 1 && b.sharded.Load() {
		keys = append(keys, keys[0]+state.FenceSuffix)
	}
	args := make([]any, 0, 6+len(keys)+len(shared)+len(calls)*len(calls[0].Args))
	args = append(args, name, code, len(keys), keys[0]) // a Cluster client takes the slot from a string
	args = appendPointers(args, keys[1:])
	args = append(args, b.overdraft, len(calls), len(shared))
	args = appendPointers(args, shared)
	for i := range calls {
		args = appendPointers(args, calls[i].Args)
	}
	cmd := redis.NewStringSliceCmd(ctx, args...)
	cmd.SetFirstKeyPos(3)
	return cmd
}

func appendPointers(args []any, values []string) []any {
	for i := range values {
		args = append(args, &values[i])
	}
	return args
}

// Close implements state.Backend.
func (b *Backend) Close() error { return b.release() }

// RefreshSlots returns err. After an error it has a Cluster client reload its slot map, since
// go-redis would keep sending to a failed primary for up to a minute.
func RefreshSlots(ctx context.Context, client redis.UniversalClient, err error) error {
	if cluster, ok := client.(*redis.ClusterClient); ok && err != nil {
		cluster.ReloadState(ctx)
	}
	return err
}
