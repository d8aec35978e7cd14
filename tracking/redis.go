package tracking

import (
	"cmp"
	"context"
	"errors"
	"slices"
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
	gauge  state.MemoryGauge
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
	for part := range slices.Chunk(keys, state.MaxArguments) {
		loaded, err := s.loadPart(ctx, part)
		if err != nil {
			return nil, err
		}
		records = append(records, loaded...)
	}
	return records, nil
}

func (s *redisStore) loadPart(ctx context.Context, keys []string) (records []*record, err error) {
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

// readFields is HMGET for any number of fields.
func (s *redisStore) readFields(ctx context.Context, key string, fields []string) (values []any, err error) {
	if len(fields) <= state.MaxArguments {
		return s.client.HMGet(ctx, s.prefix+key, fields...).Result()
	}
	for part := range slices.Chunk(fields, state.MaxArguments) {
		read, err := s.readFields(ctx, key, part)
		if err != nil {
			return nil, err
		}
		values = append(values, read...)
	}
	return values, nil
}

func (s *redisStore) markers(ctx context.Context, ids []string) (map[string]*marker, error) {
	values, err := s.readFields(ctx, keyMarkers, ids)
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
