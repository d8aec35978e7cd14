package publish

import (
	"github.com/goconsumer/consumer/internal/base/redisacl"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// failure wraps the error of a publish. A denial gets the rules of a publisher, which docs/reference/redis.md has as an ACL.
func failure(q *broker.Queue, err error) error {
	k := q.Keys
	op := "publish to " + k.Ready
	if !secret.IsDenied(err) {
		return q.WrapSetup(op, err)
	}
	role := redisacl.Role{redisacl.Keyless("TIME")}
	for _, list := range k.Lists {
		role = append(role, redisacl.On(redisacl.Named(list), "LPUSH job")...)
	}
	role = append(role, redisacl.On(redisacl.Named(k.Delay), "ZADD 0 job", "ZRANK job")...)
	role = append(role, redisacl.On(redisacl.Named(k.Wakeup), "DEL", "LPUSH 0", "PEXPIRE 0")...)
	if k.Keyed { // Its script declares these keys, also if it may not file jobs.
		role = append(role, redisacl.On(redisacl.Below(k.Groups.Prefix), "DEL")...)
	}
	return q.Denial(op, role.Explain(err))
}
