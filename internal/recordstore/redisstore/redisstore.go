// Package redisstore keeps tracked jobs in Redis. All its keys share one Cluster slot.
package redisstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
)

// Store is a recordstore.Backend.
type Store struct {
	recordstore.Backend
	direct *store
}

// New returns a store whose keys start with "{prefix}:". The caller closes the client.
func New(client redis.UniversalClient, prefix string) *Store {
	s := &store{client: client, prefix: "{" + cmp.Or(prefix, "tracking") + "}:"}
	s.lookups = s
	single, isSingle := client.(*redis.Client)
	if isSingle {
		s.lookups = &store{client: single.WithTimeout(recordstore.LookupTimeout), prefix: s.prefix}
	}
	role := s.role()
	refreshing := recordstore.Intercept(s, func(ctx context.Context, call func() error) error {
		return redisstate.RefreshSlots(ctx, client, role.Explain(call()))
	})
	return &Store{Backend: refreshing, direct: s}
}

// claimTime is how long Due keeps an id from other hosts. It covers two calls that time out.
const claimTime = 4 * time.Second

// Key names, after the prefix.
const (
	keyJobs      = "jobs"      // hash: id → entry, followed by a write stamp
	keyEnvelopes = "envelopes" // hash: record key → job envelope
	keyMarkers   = "markers"   // hash: id → marker
	keyDue       = "due"       // sorted set: id by due time in Unix milliseconds
	keyEvents    = "events"    // stream: one entry of events per write
	keyCounters  = "counters"  // hash: seq, work (microseconds), evicted
	keyLog       = "log:"      // + record key; list of log lines
	keyIndex     = "index:"    // + index name; sorted set: record key by seq
	keyField     = "field:1:"  // + field; sorted set: see field_marks.lua
	keyStale     = "stale:"    // + process; sorted set: stale message by due time in Unix milliseconds
	keyByState   = "by-state"  // set: names of the indexes per state and process
	keyByType    = "by-type"   // set: names of the indexes per state, process and type
)

type store struct {
	client redis.UniversalClient
	prefix string
	gauge  redisstate.MemoryGauge
	// lookups has a client that waits longer for a reply. A Cluster client has no such view.
	lookups *store
}

func (s *store) Read(ctx context.Context, id string) (jobrecord.Source, error) {
	values, err := s.client.HMGet(ctx, s.prefix+keyJobs, id).Result()
	if err != nil {
		return nil, err
	}
	entry, _ := splitStamp(values[0])
	return jobrecord.Encoded{entry}, nil
}

func (s *store) Load(ctx context.Context, keys []string) (loaded recordstore.Loaded, err error) {
	var encoded jobrecord.Encoded
	for part := range slices.Chunk(keys, state.MaxArguments) {
		ids := slicex.Map(part, jobrecord.IDOf)
		var entries, envelopes *redis.SliceCmd
		err := s.readTogether(ctx, func(pipe redis.Pipeliner) {
			entries = pipe.HMGet(ctx, s.prefix+keyJobs, ids...)
			envelopes = pipe.HMGet(ctx, s.prefix+keyEnvelopes, part...)
		})
		if err != nil {
			return recordstore.Loaded{}, err
		}
		for i, value := range entries.Val() {
			entry, _ := splitStamp(value)
			envelope, _ := envelopes.Val()[i].(string)
			encoded = append(encoded, entry)
			loaded.Envelopes = append(loaded.Envelopes, envelope)
		}
	}
	loaded.Entries = encoded
	return loaded, nil
}

// readFields is HMGET for any number of fields.
func (s *store) readFields(ctx context.Context, key string, fields []string) (values []any, err error) {
	if len(fields) <= state.MaxArguments {
		args := append(make([]any, 0, 2+len(fields)), "hmget", s.prefix+key)
		for i := range fields {
			args = append(args, &fields[i]) // a pointer is not copied to the heap
		}
		cmd := redis.NewSliceCmd(ctx, args...)
		_ = s.client.Process(ctx, cmd) // cmd has the error
		return cmd.Result()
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

func (s *store) Markers(ctx context.Context, ids []string) ([]string, error) {
	values, err := s.lookups.readFields(ctx, keyMarkers, ids)
	markers := make([]string, len(values))
	for i, value := range values {
		markers[i], _ = value.(string)
	}
	return markers, err
}

func (s *store) Due(ctx context.Context, now time.Time, limit int) ([]string, error) {
	// Usually nothing is due, and hosted plans bill a script and each of its commands.
	count, err := s.client.ZCount(ctx, s.prefix+keyDue, "-inf", strconv.FormatInt(now.UnixMilli(), 10)).Result()
	if count == 0 {
		return nil, err
	}
	retryAt := now.Add(claimTime)
	return claimDue.Run(ctx, s.client, []string{s.prefix + keyDue}, now.UnixMilli(), retryAt.UnixMilli(), limit).StringSlice()
}

func (s *store) Logs(ctx context.Context, key string) ([]jobrecord.LogLine, error) {
	values, err := s.client.LRange(ctx, s.prefix+keyLog+key, 0, -1).Result()
	lines := make([]jobrecord.LogLine, len(values))
	for i := 0; i < len(values) && err == nil; i++ {
		err = codec.Decode(values[i], &lines[i], logLayout)
	}
	return lines, err
}

func (s *store) WorkTime(ctx context.Context) (time.Duration, error) {
	micros, err := s.client.HGet(ctx, s.prefix+keyCounters, "work").Int64()
	if errors.Is(err, redis.Nil) {
		return 0, nil
	}
	return time.Duration(micros) * time.Microsecond, err
}
