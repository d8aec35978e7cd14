package breaker

import (
	"context"
	"embed"
	"encoding/json"
	"strconv"

	"github.com/goconsumer/consumer/internal/state"
)

// The store takes a record for a new key only while it has fewer than these. A host applies any
// other by itself. The lower bound leaves room for the records that hold jobs back.
const maxCounting, maxRestricting, maxOperators = 1000, 2000, 3000

// maxWrites bounds the arguments of one call.
const maxWrites = 500

// store keeps the records of one process. It knows nothing of their meaning.
type store interface {
	// sync makes the writes whose record has the expected revision or is missing, and returns the
	// records that have changed since the cursor. A cursor of 0 returns all.
	sync(ctx context.Context, cursor int64, writes []write) (changes, error)
}

type write struct {
	key      string
	expected int64
	record   record
}

// outcome is the result of a write.
type outcome byte

const (
	written  outcome = 'w'
	conflict outcome = 'c'
	noRoom   outcome = 'n'
)

type changes struct {
	now      instant
	cursor   int64
	outcomes []outcome // one per write
	records  map[string]stored
}

// stored is a record with its revision, which grows with each write to the process's records.
type stored struct {
	record
	revision int64
}

//go:embed lua/*.lua
var sources embed.FS

var syncScript = state.LoadScript(sources, "sync")

// scripts is the store on Redis or in memory.
type scripts struct {
	*state.Store
	key string
}

// newScripts has the by setting in its key, because it gives the keys their meaning.
func newScripts(s *state.Store, process, by string) scripts {
	return scripts{s, "breaker:1:{" + process + "}:" + by}
}

// keyMark starts each field, because the store has no field with an empty name.
const keyMark = "k"

func (s scripts) sync(ctx context.Context, cursor int64, writes []write) (changes, error) {
	args := []string{strconv.FormatInt(cursor, 10)}
	for _, w := range writes {
		text, _ := json.Marshal(w.record) // strings and numbers always encode
		// A record stays beyond its end, so that a host with an older one cannot miss it.
		keepUntil := w.record.Expires.add(closedFor)
		args = append(args, keyMark+w.key, strconv.FormatInt(w.expected, 10), strconv.Itoa(roomFor(w.record)),
			strconv.FormatInt(int64(keepUntil), 10), string(text))
	}
	replies, err := s.Run(ctx, syncScript, state.Call{Key: s.key, Args: args})
	if err != nil {
		return changes{}, err
	}
	c := changes{now: instant(number(replies[0])), cursor: cursor, outcomes: []outcome(replies[1]), records: map[string]stored{}}
	for rest := replies[2:]; len(rest) >= 3; rest = rest[3:] {
		r := stored{revision: number(rest[1])}
		_ = json.Unmarshal([]byte(rest[2]), &r.record) // what cannot be read counts as closed
		c.records[rest[0][len(keyMark):]] = r
		c.cursor = max(c.cursor, r.revision)
	}
	return c, nil
}

func roomFor(r record) int {
	switch {
	case r.Cause == ByOperator:
		return maxOperators
	case r.restricts():
		return maxRestricting
	}
	return maxCounting
}

func number(text string) int64 {
	n, _ := strconv.ParseFloat(text, 64)
	return int64(n)
}
