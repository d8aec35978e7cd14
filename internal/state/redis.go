package state

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/table"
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
	release   func() error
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
	return newRedis(client, client.Close, prefix, overdraft)
}

// RedisDriver is a driver whose Redis server can hold the stores. A user's own driver needs only this method.
type RedisDriver interface {
	NewClient() redis.UniversalClient
}

// clientSharer is a RedisDriver that shares its connections with the stores, as that of package transport/redis does.
type clientSharer interface {
	SharedClient() (client redis.UniversalClient, release func() error)
}

// RedisClientOf returns a client for a store. The client uses the driver's connections if the driver shares them.
// The store calls release instead of the client's Close.
func RedisClientOf(driver RedisDriver) (client redis.UniversalClient, release func() error) {
	sharer, canShare := driver.(clientSharer)
	if canShare {
		return sharer.SharedClient()
	}
	client = driver.NewClient()
	return client, client.Close
}

// IsRedisDriver reports whether OnRedis takes a driver.
//
//go:noinline
func IsRedisDriver(driver core.Driver) bool {
	_, isRedis := driver.(RedisDriver)
	return isRedis
}

// OnRedis is NewRedis on the connections of a driver.
//
// Its signature has no type of go-redis, and it is not inlined, so its callers load none.
//
//go:noinline
func OnRedis(driver core.Driver, prefix string, overdraft bool) Backend {
	client, release := RedisClientOf(driver.(RedisDriver))
	return newRedis(client, release, prefix, overdraft)
}

func newRedis(client redis.UniversalClient, release func() error, prefix string, overdraft bool) *Redis {
	r := &Redis{client: client, release: release, prefix: RedisKey(prefix, ""), overdraft: overdraft}
	_, clustered := client.(*redis.ClusterClient)
	r.sharded.Store(clustered)
	return r
}

// RedisKey returns the name that a Call.Key has at the server.
func RedisKey(prefix, key string) string { return prefix + ":v1:" + key }

// Tables implements Backend.
func (*Redis) Tables() table.DB { return nil }

// Run implements ScriptRunner.
func (r *Redis) Run(ctx context.Context, script *Script, calls []Call) ([]string, error) {
	assembled := script.assembled()
	perCall := 1 + len(assembled.keys) + len(calls[0].Keys) + len(calls[0].Args)
	size := max(min(maxScriptCalls, (MaxArguments-len(calls[0].Shared))/perCall), 1)
	if r.sharded.Load() {
		size = 1
	}
	chunks := slices.Collect(slices.Chunk(calls, size))
	cmds := make([]*redis.StringSliceCmd, len(chunks))
	for range 2 { // the second round sends the source to servers that lack it
		pipe := r.client.Pipeline()
		for i, chunk := range chunks {
			switch {
			case cmds[i] == nil:
				cmds[i] = r.command(ctx, "evalsha", assembled.hash, script, chunk)
			case redis.HasErrorPrefix(cmds[i].Err(), "NOSCRIPT"):
				cmds[i] = r.command(ctx, "eval", assembled.source, script, chunk)
			default:
				continue
			}
			_ = pipe.Process(ctx, cmds[i]) // it only queues the command
		}
		_, err := pipe.Exec(ctx)
		switch {
		case redis.HasErrorPrefix(err, "CROSSSLOT") && size > 1: // a sharded server behind one address
			r.sharded.Store(true)
			return r.Run(ctx, script, calls)
		case err != nil && !redis.HasErrorPrefix(err, "NOSCRIPT"):
			return nil, r.failure(ctx, err)
		}
	}
	replies := make([]string, 0, len(calls))
	for _, cmd := range cmds {
		part, err := cmd.Result()
		if err != nil {
			return nil, r.failure(ctx, err)
		}
		replies = append(replies, part...)
	}
	return replies, nil
}

func (r *Redis) failure(ctx context.Context, err error) error {
	return RefreshSlots(ctx, r.client, redisRole(r.prefix).Explain(err))
}

// command returns an EVAL or EVALSHA. Its arguments are pointers, which are not copied to the heap.
func (r *Redis) command(ctx context.Context, name, code string, script *Script, calls []Call) *redis.StringSliceCmd {
	keys, shared := script.Keys(r.prefix, calls), calls[0].Shared
	if len(keys) > 1 && len(calls) == 1 && r.sharded.Load() {
		keys = append(keys, keys[0]+FenceSuffix)
	}
	args := make([]any, 0, 6+len(keys)+len(shared)+len(calls)*len(calls[0].Args))
	args = append(args, name, code, len(keys), keys[0]) // a Cluster client takes the slot from a string
	args = appendPointers(args, keys[1:])
	args = append(args, r.overdraft, len(calls), len(shared))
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

// Close implements Backend.
func (r *Redis) Close() error { return r.release() }

// IsRedisReply reports whether an error is a reply of a Redis server.
func IsRedisReply(err error) bool {
	_, isReply := errors.AsType[redis.Error](err)
	return isReply
}

func isErrorReply(err error) bool {
	return IsRedisReply(err) || secret.IsDenied(err) || pgsql.Code(err) != ""
}

// RefreshSlots returns err. After an error it has a Cluster client reload its slot map, since
// go-redis would keep sending to a failed primary for up to a minute.
func RefreshSlots(ctx context.Context, client redis.UniversalClient, err error) error {
	if cluster, ok := client.(*redis.ClusterClient); ok && err != nil {
		cluster.ReloadState(ctx)
	}
	return err
}
