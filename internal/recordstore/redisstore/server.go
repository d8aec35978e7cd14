package redisstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/redisacl"
)

// keyProbe is never created. Commands on it test the server.
const keyProbe = "probe"

func (s *store) Name() string { return "Redis, under " + s.prefix }

func (s *store) Location() string {
	addresses := addressesOf(s.client)
	if addresses == nil {
		return ""
	}
	database := 0
	if single, ok := s.client.(*redis.Client); ok {
		database = single.Options().DB
	}
	return fmt.Sprint(addresses, database, s.prefix)
}

// addressesOf returns the servers that a client connects to.
func addressesOf(client any) []string {
	switch c := client.(type) {
	case *redis.Client:
		return []string{strings.Replace(c.Options().Addr, "localhost:", "127.0.0.1:", 1)}
	case *redis.ClusterClient:
		return c.Options().Addrs
	}
	return nil
}

func (s *store) Headroom(ctx context.Context) (bytes int64, full bool, err error) {
	bytes, full, err = s.gauge.Headroom(ctx, s.client, s.prefix+keyProbe)
	if bytes == math.MaxInt64 { // a limit may be set later
		bytes = 64 << 20
	}
	return bytes, full, err
}

// readTogether runs reads in a transaction. A server that refuses it, as a full one does, gets a pipeline.
func (s *store) readTogether(ctx context.Context, reads func(redis.Pipeliner)) error {
	queue := func(pipe redis.Pipeliner) error {
		reads(pipe)
		return nil
	}
	_, err := s.client.TxPipelined(ctx, queue)
	if _, refused := errors.AsType[redis.Error](err); refused {
		_, err = s.client.Pipelined(ctx, queue)
	}
	return err
}

// role lists the commands that the store cannot do without. docs/reference/redis.md has them as an ACL.
func (s *store) role() redisacl.Role {
	return redisacl.On(redisacl.Below(s.prefix),
		"DEL", "EXISTS", "HDEL field", "HGET field", "HINCRBY field 1", "HMGET field", "HSET field 1",
		"LRANGE 0 0", "LTRIM 0 0", "RPUSH line", "SADD member", "SMEMBERS", "SREM member",
		"XADD * field 1", "XRANGE - +", "XREVRANGE + -",
		"ZADD 0 member", "ZCARD", "ZCOUNT 0 0", "ZRANGEBYSCORE 0 0", "ZREM member", "ZREVRANGEBYSCORE 0 0",
	)
}

func (s *store) Check(ctx context.Context) error {
	probe := s.prefix + keyProbe
	if err := s.role().Check(ctx, s.client, probe); err != nil {
		return err
	}
	// A replica refuses this write, which changes nothing.
	if err := s.client.HDel(ctx, probe, "").Err(); err != nil {
		return err
	}
	_, err := s.Load(ctx, []string{""})
	return err
}
