package tracking

import (
	"context"
	"time"
)

// Store holds tracked jobs; see NewRedisStore and NewMemoryStore. Read it through a
// Tracker. Stores only persist and index records. The rules that change a record are
// the same for all of them.
type Store interface {
	// modify calls fn for each of the distinct ids and stores each entry atomically. After
	// a conflict with another writer it calls fn again with the newer entry. fn must not keep
	// pointers to the entry or its records.
	modify(ctx context.Context, ids []string, fn func(*entry)) error
	// read returns the entry of an id, without envelopes.
	read(ctx context.Context, id string) (*entry, error)
	// load returns the records that exist, in the order of keys, with their envelopes.
	load(ctx context.Context, keys []string) ([]*record, error)
	// scan lists up to q.Limit jobs after the sequence number from, skipping q.Offset. It
	// applies only the query's process, type, state and order.
	scan(ctx context.Context, q Query, from int64) ([]indexEntry, error)
	// markers returns the markers of those ids that have one.
	markers(ctx context.Context, ids []string) (map[string]*marker, error)
	// due returns up to limit ids whose due time has passed.
	due(ctx context.Context, now time.Time, limit int) ([]string, error)
	// events returns some events after a position, and the next position. The empty
	// position is the end of the stream.
	events(ctx context.Context, after string) ([]Event, string, error)
	// headroom is how many bytes may be added. If it is negative, records should be evicted.
	headroom(ctx context.Context) (bytes int64, full bool, err error)

	// countStale counts the stale messages of a process that are due at now, and the others.
	countStale(ctx context.Context, process string, now time.Time) (due, delayed int64, err error)
	// forgetStale stops counting some stale messages that were due before a time.
	forgetStale(ctx context.Context, process string, before time.Time) error

	check(ctx context.Context) error
	addresses() []string
	processes(ctx context.Context) ([]string, error)
	logs(ctx context.Context, key string) ([]LogLine, error)
	counts(ctx context.Context, process, jobType string) (map[State]int64, error)
	types(ctx context.Context) ([]string, error)
	workTime(ctx context.Context) (time.Duration, error)
}

type indexEntry struct {
	key string
	seq int64
}

func keysOf(entries []indexEntry) []string {
	keys := make([]string, len(entries))
	for i, e := range entries {
		keys[i] = e.key
	}
	return keys
}
