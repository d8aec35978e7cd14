package redisstate

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/redisacl"
)

// roleOf lists the commands that scripts may use on the keys with a prefix. docs/reference/redis.md has them as an ACL.
func roleOf(prefix string) redisacl.Role {
	calls := redisacl.On(redisacl.Below(prefix),
		"GET", "SET 0", "DEL", "PEXPIRE 0",
		"HDEL field", "HGET field", "HGETALL", "HINCRBY field 1", "HLEN", "HMGET field", "HSET field 1",
		"ZADD 0 member", "ZCARD", "ZCOUNT 0 0", "ZRANGE 0 0", "ZREM member", "ZSCORE member",
	)
	return append(calls, redisacl.Keyless("TIME"))
}

// CheckACL returns an error for secret.IsDenied if the user may not run every command of the scripts. It declares one key.
func (b *Backend) CheckACL(ctx context.Context, key string) error {
	return RefreshSlots(ctx, b.client, roleOf(b.prefix).Check(ctx, b.client, b.prefix+key))
}
