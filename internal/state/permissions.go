package state

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/redisacl"
)

// redisRole lists the commands that scripts may use on the keys with a prefix. docs/reference/redis.md has them as an ACL.
func redisRole(prefix string) redisacl.Role {
	calls := redisacl.On(redisacl.Below(prefix),
		"GET", "SET 0", "DEL", "PEXPIRE 0",
		"HDEL field", "HGET field", "HGETALL", "HINCRBY field 1", "HLEN", "HMGET field", "HSET field 1",
		"ZADD 0 member", "ZCARD", "ZCOUNT 0 0", "ZRANGE 0 0", "ZREM member", "ZSCORE member",
	)
	return append(calls, redisacl.Keyless("TIME"))
}

// CheckACL returns an error for secret.IsDenied if the store is on Redis, and its user may not run every command.
// It does not change the store's health.
func (s *Store) CheckACL(ctx context.Context) error {
	r, isRedis := s.backend.(*Redis)
	if !isRedis {
		return nil
	}
	err := redisRole(r.prefix).Check(ctx, r.client, r.prefix+checkKey)
	return RefreshSlots(ctx, r.client, err)
}
