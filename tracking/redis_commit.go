package tracking

import (
	"crypto/rand"
	"slices"
	"time"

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

func newCommit(prefix string, entries []redisEntry) (keys []string, args []any) {
	c := commit{prefix: prefix, keys: []string{prefix + keyJobs, prefix + keyEvents, prefix + keyProbe}, args: make([]any, 4, 96+9*len(entries))}
	stamps, edits := make([]byte, 0, len(noStamp)*len(entries)), make([]*edit, 0, len(entries))
	for _, n := range entries {
		stamps, c.args = append(stamps, n.stamp...), append(c.args, n.records[0].member())
		for _, e := range n.records {
			if e.changed {
				edits = append(edits, e)
			}
		}
	}
	c.ids = span{4, len(c.args)}
	stamp := make([]byte, len(noStamp))
	_, _ = rand.Read(stamp) // never fails
	c.addEntries(entries, stamp)
	c.addIndexes(edits)
	c.addContents(edits)
	c.addEvents(edits)
	c.args[0], c.args[1], c.args[2], c.args[3] = len(entries), stamps, len(c.args)+1, stamp
	return c.keys, append(c.args, c.commands...)
}

// commitCall is one run of commitScript.
type commitCall struct {
	entries []redisEntry
	keys    []string
	args    []any
}

// appendCommits adds the calls for a batch, which it splits until each fits in a request.
func appendCommits(calls []commitCall, prefix string, entries []redisEntry) []commitCall {
	keys, args := newCommit(prefix, entries)
	if len(keys)+len(args) <= state.MaxArguments || len(entries) == 1 {
		return append(calls, commitCall{entries, keys, args})
	}
	half := len(entries) / 2
	calls = appendCommits(calls, prefix, entries[:half])
	return appendCommits(calls, prefix, entries[half:])
}

// member is the record's key as an argument.
func (e *edit) member() *string {
	if e.slot == 0 {
		return &e.ID
	}
	return new(e.key())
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

func (c *commit) addEntries(entries []redisEntry, stamp []byte) {
	var deleted, due, notDue, marked, unmarked []any
	var stale staleChanges
	values := make([]any, 0, 2*len(entries))
	for _, n := range entries {
		id := n.records[0].member()
		if n.empty() {
			deleted = append(deleted, id)
		} else {
			values = append(values, id, append(encode(make([]byte, 0, 192), n.entry, entryLayout), stamp...))
		}
		if at := n.due(); at.IsZero() {
			notDue = append(notDue, id)
		} else {
			due = append(due, at.UnixMilli()+1, id)
		}
		if m := n.marker(); m != nil {
			marked = append(marked, id, encode(nil, m, markerLayout))
			stale.compare(n.stale, n.staleMessages())
		} else if n.hadMarker {
			unmarked = append(unmarked, id)
			stale.compare(n.stale, nil)
		}
	}
	c.add("HDEL", keyJobs, deleted...)
	c.add("HSET", keyJobs, values...)
	c.add("ZREM", keyDue, notDue...)
	c.add("ZADD", keyDue, due...)
	c.add("HDEL", keyMarkers, unmarked...)
	c.add("HSET", keyMarkers, marked...)
	c.addStale(stale)
}

func (c *commit) addIndexes(edits []*edit) {
	leaving, joining := map[index][]any{}, map[index][]any{}
	for _, e := range edits {
		if from, to := e.listedIn, e.index(); from != to {
			leaving[from] = append(leaving[from], e.member())
			joining[to] = append(joining[to], &e.Seq, e.member())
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
func (c *commit) addContents(edits []*edit) {
	var removed, envelopes []any
	for _, e := range edits {
		if e.removed {
			if removed = append(removed, e.member()); e.hasLogs {
				c.run("DEL", keyLog+e.key(), span{})
			}
			continue
		}
		if e.envelope != nil {
			envelopes = append(envelopes, e.member(), e.envelope)
		}
		var lines []any
		for i := max(len(e.logs)-maxLogLines, 0); i < len(e.logs); i++ {
			lines = append(lines, encode(nil, &e.logs[i], logLayout))
		}
		if lines != nil {
			c.add("RPUSH", keyLog+e.key(), lines...)
			c.add("LTRIM", keyLog+e.key(), -maxLogLines, -1)
		}
	}
	c.add("HDEL", keyEnvelopes, removed...)
	c.add("HSET", keyEnvelopes, envelopes...)
}

func (c *commit) addEvents(edits []*edit) {
	count, worked := 0, time.Duration(0)
	for _, e := range edits {
		count, worked = count+len(e.events), worked+e.worked
	}
	if count > 0 {
		data := encode(make([]byte, 0, 96*count), &edits, func(c *codec, edits *[]*edit) { // as eventsLayout
			c.length(count)
			for _, e := range *edits {
				for i := range e.events {
					eventLayout(c, &e.events[i])
				}
			}
		})
		c.add("XADD", keyEvents, "MAXLEN", "~", min(streamEntries, streamEvents/count+1), "*", streamField, data)
	}
	if worked > 0 {
		c.add("HINCRBY", keyCounters, "work", worked.Microseconds())
	}
}
