package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/redisacl"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// CheckACL fails unless the user may run every command of a worker. A worker checks this
// at start, because a command that only recovery needs would fail too late.
func CheckACL(ctx context.Context, q *broker.Queue) error {
	role := workerRole(q.Keys)
	if q.WaitReplicas > 0 {
		role = append(role, redisacl.Keyless("WAIT", "1", "0"))
	}
	if q.IsOnCluster() {
		role = append(role, redisacl.Keyless("ASKING"), redisacl.Keyless("CLUSTER", "SLOTS"))
	}
	unknown, err := role.CheckServer(ctx, q.Client(), q.Keys.Leases)
	// Queue.CheckReplicas and the replication check try WAIT, and know the fix.
	unknown = slices.DeleteFunc(unknown, func(name string) bool { return name == "WAIT" })
	switch {
	case len(unknown) > 0:
		return core.Setupf("redis at %s does not have the required command %s: %s", q.Address(), strings.Join(unknown, ", "), broker.MissingCommandFix)
	case secret.IsDenied(err):
		return q.Denial("open queue "+q.Binding.Queue, err)
	case err != nil:
		return q.Wrap(fmt.Sprintf("open queue %s (key %s)", q.Binding.Queue, q.Keys.Leases), err)
	}
	return nil
}

// workerRole lists the commands of the scripts, the source, queue metrics and pausing.
func workerRole(k *keyspace.Keys) (role redisacl.Role) {
	on := func(key string, calls ...string) { role = append(role, redisacl.On(redisacl.Named(key), calls...)...) }
	own := redisacl.Below(k.Processing)
	role = append(role, redisacl.On(own, "LLEN", "LPUSH job", "LRANGE 0 0", "LREM 0 job", "LTRIM 0 0", "RPUSH job")...)
	role = append(role, redisacl.On(redisacl.Below(k.Sequence), "DEL", "GET", "SET 0")...)
	on(k.Leases, "ZADD 0 id", "ZCARD", "ZRANGE 0 0", "ZREM id", "ZREMRANGEBYRANK 0 0", "ZSCORE id")
	on(k.Members, "SADD id", "SMEMBERS", "SREM id")
	on(k.Recovered, "ZADD 0 id", "ZREM id", "ZSCORE id")
	on(k.Crashes, "EXISTS", "HDEL job", "HGET job", "HINCRBY job 1", "HMGET job", "HSET job 1", "PEXPIRE 0")
	on(k.Paused, "DEL", "EXISTS", "SET 0")
	on(k.Wakeup, "BLPOP 0", "DEL", "LPUSH 0", "PEXPIRE 0")
	on(k.Delay, "ZADD 0 job", "ZCARD", "ZCOUNT 0 0", "ZRANGE 0 0", "ZRANGEBYSCORE 0 0", "ZRANK job", "ZREMRANGEBYRANK 0 0")
	if k.SharedDelay != "" {
		on(k.SharedDelay, "ZCARD", "ZCOUNT 0 0", "ZRANGE 0 0", "ZREMRANGEBYRANK 0 0")
	}
	for _, list := range slices.Concat(k.Lists, k.Unread()) {
		on(list, "EXISTS", "LINDEX 0", "LLEN", "LPUSH job", "LRANGE 0 0", "LTRIM 0 0", "RPUSH job")
	}
	for _, list := range k.DeadLists() {
		on(list, "LLEN", "LPUSH job", "RPOP")
	}
	// Without keys, a worker still returns the jobs that an earlier config has filed.
	groups := redisacl.Below(k.Groups.Prefix)
	role = append(role, redisacl.On(groups, "EXISTS", "HMGET key")...)
	if k.Keyed {
		role = append(role, redisacl.On(groups,
			"HDEL key", "HLEN", "HSET key 1", "PEXPIRE 0", "XADD * turn 1",
			"ZADD 0 key", "ZCARD", "ZCOUNT 0 0", "ZRANGE 0 0", "ZRANGEBYSCORE 0 0", "ZREM key", "ZSCORE key",
		)...)
		role = append(role, redisacl.Call{Words: []string{"XREAD", "STREAMS", groups.Sample, "0"}, Keys: []redisacl.Key{groups}})
	}
	claim := redisacl.Call{
		Words: []string{"BLMOVE", k.Ready, own.Sample, "RIGHT", "LEFT", "0"},
		Keys:  []redisacl.Key{redisacl.Named(k.Ready), own},
	}
	return append(role, claim, redisacl.Keyless("TIME"))
}

// Permits is redisacl.Permits for the user of a queue.
func Permits(ctx context.Context, q *broker.Queue, words ...string) bool {
	return redisacl.Permits(ctx, q.Client(), words...)
}
