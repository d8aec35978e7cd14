package tracking

import (
	"context"
	"crypto/rand"
	_ "embed" // for the script
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

//go:embed redis_commit.lua
var commitSource string

var commitScript = redis.NewScript(commitSource)

const (
	// commitBatch keeps one script short, since the same Redis may be the broker.
	commitBatch = 64
	// noStamp is the stamp of a missing record. Each write ends its records with as many random bytes.
	noStamp = "--------"
)

// redisEdit is an edit with the stored state that it replaces.
type redisEdit struct {
	edit
	stamp     string
	oldIndex  index
	oldMarker marker
}

func (s *redisStore) modify(ctx context.Context, ids []string, fn func(*edit)) error {
	return s.modifyInBatches(ctx, ids, commitBatch, fn)
}

// modifyInBatches uses optimistic locking. A batch that conflicts is retried in halves, so
// one busy record cannot hold up the others.
func (s *redisStore) modifyInBatches(ctx context.Context, ids []string, size int, fn func(*edit)) error {
	for batch := range slices.Chunk(ids, size) {
		edits, err := s.prepare(ctx, batch, fn)
		if err != nil {
			return err
		}
		if len(edits) == 0 {
			continue
		}
		keys, args := newCommit(s.prefix, edits)
		stored, err := commitScript.Run(ctx, s.client, keys, args...).Bool()
		if err == nil && !stored {
			err = s.modifyInBatches(ctx, batch, (len(batch)+1)/2, fn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// prepare reads records, edits them and numbers the new ones. It leaves records in an
// unknown format alone.
func (s *redisStore) prepare(ctx context.Context, ids []string, fn func(*edit)) ([]*redisEdit, error) {
	values, err := s.client.HMGet(ctx, s.prefix+keyJobs, ids...).Result()
	if err != nil {
		return nil, err
	}
	var edits, created []*redisEdit
	for i, value := range values {
		e := &redisEdit{stamp: noStamp}
		e.ID = ids[i]
		if data, ok := value.(string); ok {
			if decode(data, &e.record, recordLayout) != nil {
				continue
			}
			e.stamp, e.oldIndex, e.oldMarker = data[len(data)-len(noStamp):], e.index(), e.marker
		}
		if fn(&e.edit); !e.changed {
			continue
		}
		if edits = append(edits, e); e.Seq == 0 && !e.deleted {
			created = append(created, e)
		}
	}
	if len(created) == 0 {
		return edits, nil
	}
	last, err := s.client.HIncrBy(ctx, s.prefix+keyCounters, "seq", int64(len(created))).Result()
	for i, e := range created {
		e.Seq = last - int64(len(created)-1-i)
	}
	return edits, err
}

// commit builds the keys and arguments of commitScript. It sends one command per key for the
// whole batch, because a call from Lua costs more than most of these changes.
type commit struct {
	prefix string
	keys   []string
	args   []any
}

func newCommit(prefix string, edits []*redisEdit) (keys []string, args []any) {
	c := commit{prefix: prefix, keys: []string{prefix + keyJobs, prefix + keyEvents}, args: make([]any, 2, 64+13*len(edits))}
	var stamps []byte
	for _, e := range edits {
		stamps, c.args = append(stamps, e.stamp...), append(c.args, &e.ID)
	}
	c.args[0], c.args[1] = len(edits), stamps
	c.addRecords(edits)
	c.addIndexes(edits)
	c.addMarkers(edits)
	c.addContents(edits)
	c.addEvents(edits)
	return c.keys, c.args
}

// key declares a key and returns its position in KEYS.
func (c *commit) key(name string) int {
	c.keys = append(c.keys, c.prefix+name)
	return len(c.keys)
}

// add appends a command, unless it has no arguments.
func (c *commit) add(command, key string, args ...any) {
	if len(args) > 0 {
		c.args = append(append(c.args, command, c.key(key), len(args)), args...)
	}
}

// addRecords comes first: a full Redis then refuses new data but still lets records expire.
func (c *commit) addRecords(edits []*redisEdit) {
	var stamp [len(noStamp)]byte
	_, _ = rand.Read(stamp[:]) // never fails
	var deleted, records, due []any
	for _, e := range edits {
		if e.deleted {
			deleted = append(deleted, &e.ID)
			continue
		}
		records = append(records, &e.ID, append(encode(make([]byte, 0, 224), &e.record, recordLayout), stamp[:]...))
		due = append(due, e.due.UnixMilli()+1, &e.ID)
	}
	c.add("HDEL", keyJobs, deleted...)
	c.add("HSET", keyJobs, records...)
	c.add("ZREM", keyDue, deleted...)
	c.add("ZADD", keyDue, due...)
}

func (c *commit) addIndexes(edits []*redisEdit) {
	leaving, joining := map[index][]any{}, map[index][]any{}
	for _, e := range edits {
		if from, to := e.oldIndex, e.index(); from != to {
			leaving[from] = append(leaving[from], &e.ID)
			joining[to] = append(joining[to], &e.Seq, &e.ID)
		}
	}
	for from, ids := range leaving {
		for _, i := range from.stored() {
			c.add("ZREM", keyIndex+i.name(), ids...)
			c.add("UNLIST", keyIndex+i.name(), c.key(i.directory()), i.name())
		}
	}
	for to, members := range joining {
		for _, i := range to.stored() {
			c.add("ZADD", keyIndex+i.name(), members...)
			c.add("SADD", i.directory(), i.name())
		}
	}
}

func (c *commit) addMarkers(edits []*redisEdit) {
	for _, e := range edits {
		if e.deleted {
			e.marker = marker{}
		}
		switch e.marker {
		case e.oldMarker:
		case marker{}:
			c.add("HDEL", keyMarkers, e.ID)
		default:
			c.add("HSET", keyMarkers, e.ID, encode(nil, &e.marker, markerLayout))
		}
	}
}

// addContents stores or deletes envelopes and logs.
func (c *commit) addContents(edits []*redisEdit) {
	var removed, envelopes []any
	for _, e := range edits {
		if e.removed {
			if removed = append(removed, &e.ID); e.hasLogs {
				c.args = append(c.args, "DEL", c.key(keyLog+e.ID), 0)
			}
			continue
		}
		if e.envelope != nil {
			envelopes = append(envelopes, &e.ID, e.envelope)
		}
		var lines []any
		for i := max(len(e.logs)-maxLogLines, 0); i < len(e.logs); i++ {
			lines = append(lines, encode(nil, &e.logs[i], logLayout))
		}
		if lines != nil {
			c.add("RPUSH", keyLog+e.ID, lines...)
			c.add("LTRIM", keyLog+e.ID, -maxLogLines, -1)
		}
	}
	c.add("HDEL", keyEnvelopes, removed...)
	c.add("HSET", keyEnvelopes, envelopes...)
}

func (c *commit) addEvents(edits []*redisEdit) {
	events := make([]Event, 0, 2*len(edits))
	var worked time.Duration
	for _, e := range edits {
		events, worked = append(events, e.events...), worked+e.worked
	}
	if len(events) > 0 {
		data := encode(make([]byte, 0, 100*len(events)), &events, eventsLayout)
		c.add("XADD", keyEvents, "MAXLEN", "~", streamEntries, "*", streamField, data)
	}
	if worked > 0 {
		c.add("HINCRBY", keyCounters, "work", worked.Microseconds())
	}
}
