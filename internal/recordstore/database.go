package recordstore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// Database is a store that understands its records, so it searches and expires them without sending each
// to the tracker.
type Database interface {
	// Search is Scan for the records that may meet m. The caller compares them. It ignores r.Offset.
	Search(ctx context.Context, r Range, m Match) (Candidates, error)
	// WriteFirstRuns stores each run of distinct ids atomically, without a read. It returns the ids whose records are
	// not as recordstore.FirstRun expects them, and leaves those alone. After an error any of the runs may have been stored.
	WriteFirstRuns(ctx context.Context, runs []FirstRun, now time.Time) (refused []string, err error)
	// Expire deletes the expired ones among the next records of a process and state.
	Expire(ctx context.Context, e Expiry) (Expired, error)
}

// Match has the filters of a search. Each zero field matches all records.
type Match struct {
	Where    []jobmatch.Condition
	Text     string
	Priority *core.Priority
	HasError bool
	// TypePattern has * for any run of characters.
	TypePattern string
	// Since and Until bound the time of the latest change.
	Since, Until time.Time
}

// Candidates are a part of a search.
type Candidates struct {
	Listed []Listed
	// Last is the sequence number after which the search continues, if More is set.
	Last int64
	More bool
	// Paused says that the store has compared as many records as one call should.
	Paused bool
}

// Expiry selects up to Limit records after a sequence number.
type Expiry struct {
	Process, State string
	After          int64
	Limit          int
	Now            time.Time
	// Through is the highest sequence number, or 0 for any.
	Through int64
	// Retention is 0 if that of each record applies.
	Retention time.Duration
}

// Expired describes the records that Expire has read.
type Expired struct {
	// GotLock is false if another host is expiring records. Nothing was read then.
	GotLock bool
	Last    int64
	// IsLast says that no later record can have expired.
	IsLast bool
	// Kept counts those that are old enough, but whose retention has started later.
	Kept int
	// Earliest is the next expiry among them all, or zero.
	Earliest time.Time
	// Left have expired, but need the rules: they have a cancellation, or share their id.
	Left []Listed
}
