package redisstore

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// index is a jobrecord.Index with the names of its keys.
type index jobrecord.Index

// stored returns the two sorted sets that list a job: one for its process and state, and
// one that also has its type. A query merges the sets that it covers, so its cost depends
// on the number of processes and not on the number of jobs or types.
func (i index) stored() []index {
	return []index{{Process: i.Process, State: i.State}, i}
}

func (i index) name() string {
	return i.State + ":" + url.QueryEscape(i.Process) + ":" + i.Type
}

func parseIndex(name string) index {
	state, rest, _ := strings.Cut(name, ":")
	process, jobType, _ := strings.Cut(rest, ":")
	process, _ = url.QueryUnescape(process) // the name of an index is always escaped correctly
	return index{Process: process, Type: jobType, State: state}
}

// directory is the key of the set that names i while it has members.
func (i index) directory() string {
	if i.Type == "" {
		return keyByState
	}
	return keyByType
}

// indexes returns the sets that a query covers. It includes empty states, because a job can
// enter one before the sets are read.
func (s *store) indexes(ctx context.Context, filter recordstore.Filter) (found []index, err error) {
	processes := []string{filter.Process}
	if filter.Process == "" {
		processes, err = s.Processes(ctx)
	}
	for _, process := range processes {
		for _, state := range filter.States {
			i := jobrecord.Index{Process: process, Type: filter.Type, State: state}
			if filter.Covers(i) {
				found = append(found, index(i))
			}
		}
	}
	return found, err
}

// eachIndex runs one command per index. Several run in a transaction, so that no job is seen twice.
func eachIndex[C redis.Cmder](ctx context.Context, s *store, indexes []index, command func(tx redis.Pipeliner, key string) C) ([]C, error) {
	replies := make([]C, len(indexes))
	if len(indexes) == 1 {
		pipe := s.client.Pipeline()
		replies[0] = command(pipe, s.prefix+keyIndex+indexes[0].name())
		_, err := pipe.Exec(ctx)
		return replies, err
	}
	err := s.readTogether(ctx, func(tx redis.Pipeliner) {
		for n, i := range indexes {
			replies[n] = command(tx, s.prefix+keyIndex+i.name())
		}
	})
	return replies, err
}

func (s *store) Scan(ctx context.Context, q recordstore.Range) ([]recordstore.Listed, error) {
	from := q.From
	indexes, err := s.indexes(ctx, q.Filter)
	if err == nil && q.Offset > 0 && len(indexes) > 0 {
		from, err = s.skip(ctx, indexes, q)
	}
	if err != nil {
		return nil, err
	}
	replies, err := eachIndex(ctx, s, indexes, func(tx redis.Pipeliner, key string) *redis.ZSliceCmd {
		if q.Ascending {
			return tx.ZRangeByScoreWithScores(ctx, key, &redis.ZRangeBy{Min: exclusive(from), Max: "+inf", Count: int64(q.Limit)})
		}
		return tx.ZRevRangeByScoreWithScores(ctx, key, &redis.ZRangeBy{Min: "-inf", Max: exclusive(from), Count: int64(q.Limit)})
	})
	var entries []recordstore.Listed
	for _, reply := range replies {
		for _, z := range reply.Val() {
			id, _ := z.Member.(string)
			entries = append(entries, recordstore.Listed{Key: id, Seq: int64(z.Score)})
		}
	}
	return q.First(entries), err
}

func exclusive(seq int64) string { return "(" + strconv.FormatInt(seq, 10) }

// skip returns the sequence number that lies q.Offset jobs after q.From, by binary search.
func (s *store) skip(ctx context.Context, indexes []index, q recordstore.Range) (int64, error) {
	last, err := s.client.HGet(ctx, s.prefix+keyCounters, "seq").Int64()
	if err != nil {
		return 0, err
	}
	from := min(q.From, last+1)
	direction := int64(-1)
	if q.Ascending {
		direction = 1
	}
	near, far := int64(0), last+1
	for near < far {
		distance := (near + far) / 2
		beyond := from + direction*(distance+1)
		replies, err := eachIndex(ctx, s, indexes, func(tx redis.Pipeliner, key string) *redis.IntCmd {
			return tx.ZCount(ctx, key, exclusive(min(from, beyond)), exclusive(max(from, beyond)))
		})
		if err != nil {
			return 0, err
		}
		jobs := slicex.Sum(replies, func(reply *redis.IntCmd) int64 { return reply.Val() })
		if jobs < int64(q.Offset) {
			near = distance + 1
		} else {
			far = distance
		}
	}
	return from + direction*near, nil
}

func (s *store) Counts(ctx context.Context, filter recordstore.Filter) (map[string]int64, error) {
	indexes, err := s.indexes(ctx, filter)
	if err != nil {
		return nil, err
	}
	replies, err := eachIndex(ctx, s, indexes, func(tx redis.Pipeliner, key string) *redis.IntCmd { return tx.ZCard(ctx, key) })
	counts := map[string]int64{}
	for n, i := range indexes {
		counts[i.State] += replies[n].Val()
	}
	return counts, err
}

func (s *store) Types(ctx context.Context) ([]string, error) {
	names, err := s.client.SMembers(ctx, s.prefix+keyByType).Result()
	types := slicex.Map(names, func(name string) string { return parseIndex(name).Type })
	return types, err
}

func (s *store) Processes(ctx context.Context) ([]string, error) {
	names, err := s.client.SMembers(ctx, s.prefix+keyByState).Result()
	for i, name := range names {
		names[i] = parseIndex(name).Process
	}
	slices.Sort(names)
	return slices.Compact(names), err
}
