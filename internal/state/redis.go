package state

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// Each script touches one key, so all work on a Cluster. A script that runs twice does no
// harm: at worst one start time of a rate limit stays unused.
var (
	acquireScript = redis.NewScript(`
local own, lease = ARGV[1], ARGV[2]
local value = redis.call('GET', KEYS[1])
if value and value ~= own then return value end
redis.call('SET', KEYS[1], own, 'PX', lease)
return own`)

	finishScript = redis.NewScript(`
local own, done, ttl = ARGV[1], ARGV[2], ARGV[3]
local value = redis.call('GET', KEYS[1]) or ''
if ttl ~= '0' and value:sub(1, 1) ~= done:sub(1, 1) then
  redis.call('SET', KEYS[1], done, 'PX', ttl)
elseif value == own then
  redis.call('DEL', KEYS[1])
end
return 0`)

	advanceScript = redis.NewScript(`
local value = redis.call('GET', KEYS[1]) or '0'
if tonumber(ARGV[1]) <= tonumber(value) then return value end
redis.call('SET', KEYS[1], ARGV[1])
return ARGV[1]`)

	// Times are microseconds. Memory.Reserve has the same steps.
	reserveScript = redis.NewScript(`
local interval, tolerance = tonumber(ARGV[1]), tonumber(ARGV[2])
local maxWait, horizon = tonumber(ARGV[3]), tonumber(ARGV[4])
local clock = redis.call('TIME')
local now = clock[1] * 1e6 + clock[2]
local start, retry = (redis.call('GET', KEYS[1]) or '0 0'):match('(%S+) (%S+)')
start, retry = math.max(tonumber(start), now), tonumber(retry)
local at = math.max(start - tolerance, now)
local ok = at - now <= maxWait
if ok then
  start = start + interval
else
  at = math.min(math.max(at, retry), at + horizon)
  retry = at + interval
end
local ttl = string.format('%.0f', (start - now) / 1000 + 1000)
redis.call('SET', KEYS[1], string.format('%.2f %.2f', start, retry), 'PX', ttl)
return {math.ceil(at - now), ok and 1 or 0}`)
)

// Redis is a Store that hosts share.
type Redis struct {
	client redis.UniversalClient
	prefix string
}

var _ Store = (*Redis)(nil)

// NewRedis returns a store whose keys start with prefix. It takes over the client.
func NewRedis(client redis.UniversalClient, prefix string) *Redis {
	return &Redis{client, prefix + ":v1:"}
}

// Acquire implements Store.
func (r *Redis) Acquire(ctx context.Context, lease time.Duration, claims ...Claim) ([]Status, error) {
	replies, err := r.each(ctx, acquireScript, claims, func(c Claim) []any {
		return []any{leasedPrefix + c.Owner, lease.Milliseconds()}
	})
	if err != nil {
		return nil, err
	}
	statuses := make([]Status, len(claims))
	for i, reply := range replies {
		value, _ := reply.Val().(string)
		statuses[i] = statusOf(value, claims[i])
	}
	return statuses, nil
}

// Finish implements Store.
func (r *Redis) Finish(ctx context.Context, claims ...Claim) error {
	_, err := r.each(ctx, finishScript, claims, func(c Claim) []any {
		return []any{leasedPrefix + c.Owner, donePrefix + c.JobID, c.TTL.Milliseconds()}
	})
	return err
}

// Advance implements Store.
func (r *Redis) Advance(ctx context.Context, key string, value int64) (int64, error) {
	value, err := advanceScript.Run(ctx, r.client, []string{r.prefix + key}, value).Int64()
	return value, storeError(err)
}

// Reserve implements Store.
func (r *Redis) Reserve(ctx context.Context, key string, rate Rate) (time.Duration, bool, error) {
	reply, err := reserveScript.Run(ctx, r.client, []string{r.prefix + key},
		float64(rate.Interval)/1e3, rate.Tolerance.Microseconds(), rate.MaxWait.Microseconds(), retryHorizon.Microseconds()).Int64Slice()
	if err != nil {
		return 0, false, storeError(err)
	}
	return time.Duration(reply[0]) * time.Microsecond, reply[1] == 1, nil
}

// Close closes the client.
func (r *Redis) Close() error { return r.client.Close() }

// each runs a script for every claim, in one round trip.
func (r *Redis) each(ctx context.Context, script *redis.Script, claims []Claim, args func(Claim) []any) ([]*redis.Cmd, error) {
	if len(claims) == 1 {
		reply := script.Run(ctx, r.client, []string{r.prefix + claims[0].Key}, args(claims[0])...)
		return []*redis.Cmd{reply}, storeError(reply.Err())
	}
	pipe, replies := r.client.Pipeline(), make([]*redis.Cmd, len(claims))
	for i, c := range claims { // EVAL, because a pipeline cannot react to NOSCRIPT
		replies[i] = script.Eval(ctx, pipe, []string{r.prefix + c.Key}, args(c)...)
	}
	_, err := pipe.Exec(ctx)
	return replies, storeError(err)
}

func storeError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("state store: %w", err)
}
