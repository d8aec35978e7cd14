package tracking

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/state"
)

// NewRedisStore returns a store on a standalone, Sentinel or Cluster client, which the
// caller closes. All keys start with "{prefix}:", so they share one Cluster slot. The
// default prefix is "tracking". The client should set ContextTimeoutEnabled.
func NewRedisStore(client redis.UniversalClient, prefix string) Store {
	store := &redisStore{client: client, prefix: "{" + cmp.Or(prefix, "tracking") + "}:"}
	return Intercept(store, func(ctx context.Context, call func() error) error { return state.RefreshSlots(ctx, client, call()) })
}

// Key names, after the prefix.
const (
	keyJobs      = "jobs"      // hash: id → entry, followed by a write stamp
	keyEnvelopes = "envelopes" // hash: record key → job envelope
	keyMarkers   = "markers"   // hash: id → marker
	keyDue       = "due"       // sorted set: id by due time in Unix milliseconds
	keyEvents    = "events"    // stream: one entry of events per write
	keyCounters  = "counters"  // hash: seq, work (microseconds)
	keyLog       = "log:"      // + record key; list of log lines
	keyIndex     = "index:"    // + index name; sorted set: record key by seq
	keyStale     = "stale:"    // + process; sorted set: stale message by due time in Unix milliseconds
	keyByState   = "by-state"  // set: names of the indexes per state and process
	keyByType    = "by-type"   // set: names of the indexes per state, process and type
)

type redisStore struct {
	client redis.UniversalClient
	prefix string

	infoRefusedAt atomic.Int64 // Unix seconds
}

func (s *redisStore) read(ctx context.Context, id string) (*entry, error) {
	values, err := s.client.HMGet(ctx, s.prefix+keyJobs, id).Result()
	if err != nil {
		return nil, err
	}
	n, err := parseEntry(new(entryMemory), id, values[0])
	return n.entry, err
}

func (s *redisStore) load(ctx context.Context, keys []string) (records []*record, err error) {
	ids := idsOf(keys)
	var stored, envelopes *redis.SliceCmd
	err = s.readTogether(ctx, func(pipe redis.Pipeliner) {
		stored, envelopes = pipe.HMGet(ctx, s.prefix+keyJobs, ids...), pipe.HMGet(ctx, s.prefix+keyEnvelopes, keys...)
	})
	if err != nil {
		return nil, err
	}
	for i, value := range stored.Val() {
		n, err := parseEntry(new(entryMemory), ids[i], value)
		if err != nil {
			return nil, err
		}
		if e := n.at(keys[i]); e != nil {
			envelope, _ := envelopes.Val()[i].(string)
			e.envelope, records = []byte(envelope), append(records, &e.record)
		}
	}
	return records, nil
}

func (s *redisStore) markers(ctx context.Context, ids []string) (map[string]*marker, error) {
	values, err := s.client.HMGet(ctx, s.prefix+keyMarkers, ids...).Result()
	markers := map[string]*marker{}
	for i, value := range values {
		if data, ok := value.(string); ok {
			var m marker
			if decode(data, &m, markerLayout) == nil {
				markers[ids[i]] = &m
			}
		}
	}
	return markers, err
}

// claimDue lists due ids and postpones them, so that sweepers on several hosts share the
// work. ZREM comes first because a full Redis refuses a script that starts by adding data.
var claimDue = redis.NewScript(`
local ids = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', ARGV[1], 'LIMIT', 0, ARGV[3])
if #ids > 0 then
  redis.call('ZREM', KEYS[1], ids[1])
  local members = {}
  for i, id in ipairs(ids) do
    members[2 * i - 1] = ARGV[2]
    members[2 * i] = id
  end
  redis.call('ZADD', KEYS[1], unpack(members))
end
return ids`)

func (s *redisStore) due(ctx context.Context, now time.Time, limit int) ([]string, error) {
	retryAt := now.Add(2 * storeTimeout)
	return claimDue.Run(ctx, s.client, []string{s.prefix + keyDue}, now.UnixMilli(), retryAt.UnixMilli(), limit).StringSlice()
}

func (s *redisStore) logs(ctx context.Context, key string) ([]LogLine, error) {
	values, err := s.client.LRange(ctx, s.prefix+keyLog+key, 0, -1).Result()
	lines := make([]LogLine, len(values))
	for i := 0; i < len(values) && err == nil; i++ {
		err = decode(values[i], &lines[i], logLayout)
	}
	return lines, err
}

func (s *redisStore) workTime(ctx context.Context) (time.Duration, error) {
	micros, err := s.client.HGet(ctx, s.prefix+keyCounters, "work").Int64()
	if errors.Is(err, redis.Nil) {
		return 0, nil
	}
	return time.Duration(micros) * time.Microsecond, err
}
