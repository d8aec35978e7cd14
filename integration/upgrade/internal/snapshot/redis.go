package snapshot

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// redisServer has a line for each command that builds a key.
type redisServer struct{ e2e.Redis }

func (s redisServer) address() string { return strings.TrimPrefix(s.URL(), "redis://") }

func (s redisServer) connect(t *testing.T) *redis.Client {
	options, err := redis.ParseURL(s.URL())
	testenv.Must(t, err)
	client := redis.NewClient(options)
	t.Cleanup(func() { client.Close() })
	return client
}

func (s redisServer) dump(t *testing.T) []Line {
	client := s.connect(t)
	keys := e2e.Keys(t, client, "*")
	slices.Sort(keys)
	var lines []Line
	for _, key := range slices.Compact(keys) {
		// The expiry is read first, so that a key which expires meanwhile does not stay for ever.
		expiresAt, err := client.Do(t.Context(), "PEXPIRETIME", key).Int64()
		testenv.Must(t, err)
		commands, err := dumpKey(t.Context(), client, key)
		testenv.Must(t, err)
		lines = append(lines, commands...)
		if expiresAt > 0 {
			lines = append(lines, Line{"PEXPIREAT", key, fmt.Sprint(expiresAt)})
		}
	}
	return lines
}

func dumpKey(ctx context.Context, client *redis.Client, key string) (lines []Line, _ error) {
	kind, err := client.Type(ctx, key).Result()
	if err != nil {
		return nil, err
	}
	switch kind {
	case "none":
		return nil, nil
	case "string":
		value, err := client.Get(ctx, key).Result()
		return []Line{{"SET", key, value}}, err
	case "list":
		items, err := client.LRange(ctx, key, 0, -1).Result()
		for _, item := range items {
			lines = append(lines, Line{"RPUSH", key, item})
		}
		return lines, err
	case "set":
		members, err := client.SMembers(ctx, key).Result()
		slices.Sort(members)
		return []Line{append(Line{"SADD", key}, members...)}, err
	case "hash":
		fields, err := client.HGetAll(ctx, key).Result()
		line := Line{"HSET", key}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			line = append(line, name, fields[name])
		}
		return []Line{line}, err
	case "zset":
		members, err := client.ZRangeWithScores(ctx, key, 0, -1).Result()
		for _, member := range members {
			lines = append(lines, Line{"ZADD", key, strconv.FormatFloat(member.Score, 'f', -1, 64), fmt.Sprint(member.Member)})
		}
		return lines, err
	case "stream":
		return dumpStream(ctx, client, key)
	}
	return nil, fmt.Errorf("key %q has the unknown type %s", key, kind)
}

// dumpStream keeps the order of each entry's fields, which the client's typed reply would lose.
func dumpStream(ctx context.Context, client *redis.Client, key string) (lines []Line, _ error) {
	entries, err := client.Do(ctx, "XRANGE", key, "-", "+").Slice()
	for _, entry := range entries {
		idAndFields := entry.([]any)
		line := Line{"XADD", key, idAndFields[0].(string)}
		for _, field := range idAndFields[1].([]any) {
			line = append(line, field.(string))
		}
		lines = append(lines, line)
	}
	return lines, err
}

func (s redisServer) load(t *testing.T, lines []Line) {
	pipeline := s.connect(t).Pipeline()
	for _, line := range lines {
		var command []any
		for _, field := range line {
			command = append(command, field)
		}
		pipeline.Do(t.Context(), command...)
	}
	_, err := pipeline.Exec(t.Context())
	testenv.Must(t, err)
}
