package state

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
)

// maxScriptCalls keeps one script short, since the same Redis may be the broker.
const maxScriptCalls = 256

// MaxArguments is the most keys and arguments in one request. ElastiCache Serverless takes 3,999,
// including the name of the command.
const MaxArguments = 3900

// FenceSuffix ends the name of a key that is never created. While a slot migrates, a node runs a
// script if it still has all the declared keys, but aborts it halfway when it touches one that it
// has just emptied. A script that declares a missing key is refused as a whole instead.
const FenceSuffix = ":fence"

// Redis is a Backend that hosts share.
type Redis struct {
	client    redis.UniversalClient
	prefix    string
	overdraft bool
	sharded   atomic.Bool // a script may touch only one slot

	gauge       MemoryGauge
	unlimitedAt atomic.Int64 // Unix milliseconds; see Store.Headroom
}

// NewRedis takes over a client. Keys start with prefix.
//
// With overdraft, scripts also write to a server that has reached maxmemory. A server that
// holds a queue needs this, because only running its jobs frees the memory.
func NewRedis(client redis.UniversalClient, prefix string, overdraft bool) *Redis {
	r := &Redis{client: client, prefix: prefix + ":v1:", overdraft: overdraft}
	_, clustered := client.(*redis.ClusterClient)
	r.sharded.Store(clustered)
	return r
}

// Run implements Backend.
func (r *Redis) Run(ctx context.Context, script *Script, calls []Call) ([]string, error) {
	perCall := 1 + len(script.keys) + len(calls[0].Keys) + len(calls[0].Args)
	size := max(min(maxScriptCalls, MaxArguments/perCall), 1)
	if r.sharded.Load() {
		size = 1
	}
	chunks := slices.Collect(slices.Chunk(calls, size))
	cmds := make([]*redis.Cmd, len(chunks))
	for range 2 { // the second round sends the source to servers that lack it
		pipe := r.client.Pipeline()
		for i, chunk := range chunks {
			if cmds[i] == nil {
				keys, args := r.arguments(script, chunk)
				cmds[i] = pipe.EvalSha(ctx, script.hash, keys, args...)
			} else if redis.HasErrorPrefix(cmds[i].Err(), "NOSCRIPT") {
				keys, args := r.arguments(script, chunk)
				cmds[i] = pipe.Eval(ctx, script.source, keys, args...)
			}
		}
		_, err := pipe.Exec(ctx)
		switch {
		case redis.HasErrorPrefix(err, "CROSSSLOT") && size > 1: // a sharded server behind one address
			r.sharded.Store(true)
			return r.Run(ctx, script, calls)
		case err != nil && !redis.HasErrorPrefix(err, "NOSCRIPT"):
			return nil, RefreshSlots(ctx, r.client, err)
		}
	}
	replies := make([]string, 0, len(calls))
	for _, cmd := range cmds {
		part, err := cmd.StringSlice()
		if err != nil {
			return nil, RefreshSlots(ctx, r.client, err)
		}
		replies = append(replies, part...)
	}
	return replies, nil
}

func (r *Redis) arguments(script *Script, calls []Call) (keys []string, args []any) {
	keys = script.keysOf(r.prefix, calls)
	if len(keys) > 1 && len(calls) == 1 && r.sharded.Load() {
		keys = append(keys, keys[0]+FenceSuffix)
	}
	args = append(make([]any, 0, 2+len(calls)*len(calls[0].Args)), r.overdraft, len(calls))
	for _, call := range calls {
		for j := range call.Args {
			args = append(args, &call.Args[j]) // a pointer is not copied to the heap
		}
	}
	return keys, args
}

// Close implements Backend.
func (r *Redis) Close() error { return r.client.Close() }

func isErrorReply(err error) bool {
	_, ok := errors.AsType[redis.Error](err)
	return ok
}

// RefreshSlots returns err. After an error it has a Cluster client reload its slot map, since
// go-redis would keep sending to a failed primary for up to a minute.
func RefreshSlots(ctx context.Context, client redis.UniversalClient, err error) error {
	if cluster, ok := client.(*redis.ClusterClient); ok && err != nil {
		cluster.ReloadState(ctx)
	}
	return err
}
