package state

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// MaxArguments is the most keys and arguments in one request. ElastiCache Serverless takes 3,999,
// including the name of the command.
const MaxArguments = 3900

// FenceSuffix ends the name of a key that is never created. While a slot migrates, a node runs a
// script if it still has all the declared keys, but aborts it halfway when it touches one that it
// has just emptied. A script that declares a missing key is refused as a whole instead.
const FenceSuffix = ":fence"

// RedisKey returns the name that a Call.Key has at the server.
func RedisKey(prefix, key string) string { return prefix + ":v1:" + key }

// IsRedisReply reports whether an error is a reply of a Redis server.
func IsRedisReply(err error) bool {
	_, isReply := errors.AsType[redisReply](err)
	return isReply
}

// redisReply is the interface Error of go-redis, which only a program on Redis may import.
type redisReply interface {
	error
	RedisError()
}

func isErrorReply(err error) bool {
	return IsRedisReply(err) || secret.IsDenied(err) || pgsql.Code(err) != ""
}

// IsFull reports whether an error means that the store has no memory or disk space left.
func IsFull(err error) bool {
	return pgsql.Code(err) == pgsql.CodeDiskFull || (isErrorReply(err) && strings.Contains(err.Error(), "OOM "))
}

// limitedServer is a Backend whose server limits memory and commands, as that of package redisstate does.
type limitedServer interface {
	Headroom(ctx context.Context, key string) (bytes int64, full bool, err error)
	CheckACL(ctx context.Context, key string) error
}

// Headroom returns how many bytes may be added to the server that has a key with a hash tag, or MaxInt64 without a limit.
func (s *Store) Headroom(ctx context.Context, key string) (bytes int64, full bool, err error) {
	server, hasLimits := s.backend.(limitedServer)
	if !hasLimits {
		return math.MaxInt64, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return server.Headroom(ctx, key)
}

// CheckACL returns an error for secret.IsDenied if the store's server has ACLs, and its user may not run every command.
// It does not change the store's health.
func (s *Store) CheckACL(ctx context.Context) error {
	server, hasLimits := s.backend.(limitedServer)
	if !hasLimits {
		return nil
	}
	return server.CheckACL(ctx, checkKey)
}
