package redisstore

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/state"
)

// commit builds the keys and arguments of commitScript. It sends one command per key for the
// whole batch, and each list of arguments once, because Lua costs more than most of the changes.
// Arguments are pointers where possible, which saves copying them to the heap.
type commit struct {
	prefix         string
	keys           []string
	args, commands []any
	ids            span
}

// span is a range of args.
type span struct{ from, to int }

// row is a changed record, with its key as an argument. For the first record of an entry that is
// the pointer to the id, so that list recognises the ids of the whole batch.
type row struct {
	*recordstore.Row
	member *string
	// number is Seq, or for a new record its ordinal among those of the batch, from 1.
	number int64
}

func newCommit(prefix string, changes []recordstore.Change, stamps []string) (keys []string, args []any) {
	c := commit{prefix: prefix, keys: []string{prefix + keyJobs, prefix + keyEvents, prefix + keyProbe}, args: make([]any, 4, 96+9*len(changes))}
	expected, rows := make([]byte, 0, len(noStamp)*len(changes)), make([]row, 0, len(changes))
	var created []createdRecord
	encoded := make([][]byte, len(changes))
	for i := range changes {
		change := &changes[i]
		if change.Entry != nil {
			encoded[i] = change.Entry.Encode()
		}
		expected = append(expected, stamps[change.Position]...)
		c.args = append(c.args, &change.ID)
		for j := range change.Rows {
			r := row{Row: &change.Rows[j], member: &change.ID, number: change.Rows[j].Record.Seq}
			if r.IsNew() {
				created = append(created, createdRecord{i, r.Record.SeqOffset})
				r.number = int64(len(created))
			}
			if r.Key != change.ID {
				r.member = &r.Key
			}
			rows = append(rows, r)
		}
	}
	c.ids = span{4, len(c.args)}
	stamp := newStamp()
	entries := c.addEntries(changes, encoded, stamp)
	c.addStale(changes)
	c.addIndexes(rows)
	c.addContents(rows)
	c.addFields(changes[0].Fields, rows)
	c.addEvents(rows)
	c.addNumbering(created, entries)
	c.args[0], c.args[1], c.args[2], c.args[3] = len(changes), expected, len(c.args)+1, stamp
	return c.keys, append(c.args, c.commands...)
}

func newStamp() []byte { return binary.LittleEndian.AppendUint64(nil, rand.Uint64()) }

// commitCall is one run of commitScript or insertScript.
type commitCall struct {
	script  *redis.Script
	changes []recordstore.Change
	keys    []string
	args    []any
}

// appendCommits adds the calls for a batch, which it splits until each fits in a request.
func appendCommits(calls []commitCall, prefix string, changes []recordstore.Change, stamps []string) []commitCall {
	if len(changes) == 1 && fitsInsertScript(&changes[0], stamps) {
		return append(calls, newInsert(prefix, changes))
	}
	keys, args := newCommit(prefix, changes, stamps)
	if len(keys)+len(args) <= state.MaxArguments || len(changes) == 1 {
		return append(calls, commitCall{script: commitScript, changes: changes, keys: keys, args: args})
	}
	half := len(changes) / 2
	calls = appendCommits(calls, prefix, changes[:half], stamps)
	return appendCommits(calls, prefix, changes[half:], stamps)
}

// key declares a key and returns its position in KEYS.
func (c *commit) key(name string) int {
	c.keys = append(c.keys, c.prefix+name)
	return len(c.keys)
}

// list adds arguments, unless they are the ids of the whole batch.
func (c *commit) list(args []any) span {
	if slices.Equal(args, c.args[c.ids.from:c.ids.to]) {
		return c.ids
	}
	c.args = append(c.args, args...)
	return span{len(c.args) - len(args), len(c.args)}
}

func (c *commit) run(command, key string, args span) {
	c.commands = append(c.commands, command, c.key(key), args.from+1, args.to)
}

// add appends a command, unless it has no arguments.
func (c *commit) add(command, key string, args ...any) {
	if len(args) > 0 {
		c.run(command, key, c.list(args))
	}
}

// addEntries returns the position of each entry in args.
func (c *commit) addEntries(changes []recordstore.Change, encoded [][]byte, stamp []byte) (positions []int) {
	var deleted, due, notDue, marked, unmarked []any
	values, positions := make([]any, 0, 2*len(changes)), make([]int, len(changes))
	for i := range changes {
		change := &changes[i]
		id := &change.ID
		if change.Entry == nil {
			deleted = append(deleted, id)
		} else {
			values = append(values, id, append(encoded[i], stamp...))
			positions[i] = len(c.args) + len(values) - 1
		}
		if !change.Due.IsZero() {
			due = append(due, change.Due.UnixMilli()+1, id)
		} else if change.HadDue {
			notDue = append(notDue, id)
		}
		if change.Marker != nil {
			marked = append(marked, id, change.Marker)
		} else if change.HadMarker {
			unmarked = append(unmarked, id)
		}
	}
	// This command comes first, so that the position of each entry in the arguments is known.
	c.add("HSET", keyJobs, values...)
	c.add("HDEL", keyJobs, deleted...)
	c.add("ZREM", keyDue, notDue...)
	c.add("ZADD", keyDue, due...)
	c.add("HDEL", keyMarkers, unmarked...)
	c.add("HSET", keyMarkers, marked...)
	return positions
}

func (c *commit) addIndexes(rows []row) {
	leaving, joining := map[index][]any{}, map[index][]any{}
	for i := range rows {
		r := &rows[i]
		from, to := index(r.From), index(r.To)
		if from != to {
			leaving[from] = append(leaving[from], r.member)
			joining[to] = append(joining[to], r.argument("SCORES", &r.number), r.member)
		}
	}
	delete(leaving, index{})
	delete(joining, index{})
	for from, keys := range leaving {
		members := c.list(keys)
		for _, i := range from.stored() {
			c.run("ZREM", keyIndex+i.name(), members)
			c.add("UNLIST", keyIndex+i.name(), c.key(i.directory()), i.name())
		}
	}
	for to, scored := range joining {
		members := c.list(scored)
		for _, i := range to.stored() {
			c.run("ZADD", keyIndex+i.name(), members)
			c.add("SADD", i.directory(), i.name())
		}
	}
}

// addContents stores or deletes envelopes and logs.
func (c *commit) addContents(rows []row) {
	var removed, envelopes []any
	for _, r := range rows {
		if r.Removed {
			removed = append(removed, r.member)
			if r.HasLogs {
				c.run("DEL", keyLog+r.Key, span{})
			}
			continue
		}
		if r.Envelope != nil {
			envelopes = append(envelopes, r.member, r.Envelope)
		}
		var lines []any
		for i := max(len(r.Logs)-recordstore.MaxLogLines, 0); i < len(r.Logs); i++ {
			lines = append(lines, codec.Encode(nil, &r.Logs[i], logLayout))
		}
		if lines != nil {
			c.add("RPUSH", keyLog+r.Key, lines...)
			c.add("LTRIM", keyLog+r.Key, -recordstore.MaxLogLines, -1)
		}
	}
	c.add("HDEL", keyEnvelopes, removed...)
	c.add("HSET", keyEnvelopes, envelopes...)
}

const usualEventBytes = 96

func (c *commit) addEvents(rows []row) {
	count, worked := 0, time.Duration(0)
	for _, r := range rows {
		count, worked = count+len(r.Events), worked+r.Worked
	}
	if count > 0 {
		// This writes the same bytes as recordstore.EventsLayout.
		data := codec.Encode(make([]byte, 0, usualEventBytes*count), &rows, func(c *codec.Codec, rows *[]row) {
			c.Length(count)
			for _, r := range *rows {
				for i := range r.Events {
					recordstore.EventLayout(c, &r.Events[i])
				}
			}
		})
		c.add("XADD", keyEvents, "MAXLEN", "~", min(streamEntries, streamEvents/count+1), "*", streamField, data)
	}
	if worked > 0 {
		c.add("HINCRBY", keyCounters, "work", worked.Microseconds())
	}
}
