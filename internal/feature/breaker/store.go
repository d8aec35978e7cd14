package breaker

import (
	"context"
	"encoding/json"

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

func roomFor(r record) int {
	switch {
	case r.Cause == ByOperator:
		return maxOperators
	case r.restricts():
		return maxRestricting
	}
	return maxCounting
}

// storedUntil is beyond the record's end, so that a host with an older record cannot miss it.
func (r record) storedUntil() instant { return r.Expires.add(closedFor) }

func (r record) text() string {
	text, _ := json.Marshal(r) // strings and numbers always encode
	return string(text)
}

func storeOn(shared *state.Store, process, by string) store {
	if shared.HasTables() {
		return tables{Store: shared, process: process, by: by}
	}
	return newScripts(shared, process, by)
}
