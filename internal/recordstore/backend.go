// Package recordstore is the contract between the rules of tracking and its stores.
//
// A store keeps one entry for each job id, and knows no state transition. With each new entry the rules
// pass a Change, which says how the store must update its indexes.
package recordstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// LookupTimeout is how long a caller of Backend.Markers may wait for the answer.
const LookupTimeout = 10 * time.Second

// Backend is a store. Its methods may block and may be called concurrently. They do not retry
// after an error.
type Backend interface {
	// A store has exactly one of these two ways to search. The other is nil.
	FieldIndexes() FieldIndexes
	Database() Database

	// Modify passes the entries of distinct ids to edit, and applies each Change atomically. If
	// another writer has changed an entry meanwhile, Modify edits the newer entry. The calls of edit
	// do not overlap. After an error any of the changes may have been applied, and the store may
	// still be reading them. likelyNew lets it pass empty entries first, in place of a read. edit
	// must then change every empty entry. The error can be a *LockedError.
	Modify(ctx context.Context, ids []string, likelyNew bool, edit Editor) error
	// Read returns the entry of an id, as the only one of a source.
	Read(ctx context.Context, id string) (jobrecord.Source, error)
	// Load reads the entry and the envelope of each record key at the same moment.
	Load(ctx context.Context, keys []string) (Loaded, error)
	// Markers returns the marker of each id, or "".
	Markers(ctx context.Context, ids []string) ([]string, error)
	// Due returns up to limit ids whose due time has passed.
	Due(ctx context.Context, now time.Time, limit int) ([]string, error)
	// Logs returns the last MaxLogLines lines of a record.
	Logs(ctx context.Context, key string) ([]jobrecord.LogLine, error)
	// Events returns some events after a position, and the next position. The empty position is the
	// end of the stream.
	Events(ctx context.Context, after string) (events []jobrecord.Event, next string, err error)
	// EraseErrors deletes the error texts from the events of some job ids. All events keep their positions.
	EraseErrors(ctx context.Context, ids IDSet) error

	// Scan lists the records in a range.
	Scan(ctx context.Context, r Range) ([]Listed, error)
	// Counts returns the number of selected records by state.
	Counts(ctx context.Context, f Filter) (map[string]int64, error)
	// Processes returns the distinct processes of the listed records.
	Processes(ctx context.Context) ([]string, error)
	// Types returns the types of the listed records, in any order and with repetitions.
	Types(ctx context.Context) ([]string, error)
	// WorkTime returns the sum of every Row.Worked.
	WorkTime(ctx context.Context) (time.Duration, error)

	// CountStale counts the stale messages of a process that are due at now, and the others.
	CountStale(ctx context.Context, process string, now time.Time) (due, delayed int64, err error)
	// ForgetStale stops counting some stale messages that were due before a time.
	ForgetStale(ctx context.Context, process string, before time.Time) error

	// Headroom is how many bytes may be added. If it is negative, records should be evicted.
	Headroom(ctx context.Context) (bytes int64, full bool, err error)
	// ServerMemory is nil unless the records are in the memory of a server.
	ServerMemory() ServerMemory
	// Check tests the connection and the permissions. It changes no data.
	Check(ctx context.Context) error
	// Name tells the store apart from others on its server.
	Name() string
	// Location is equal for two backends that have the same records. It is empty if that cannot be told.
	Location() string
}

// ErrBadPosition is returned by Backend.Events for a position that is no event id.
var ErrBadPosition = errors.New("not an event id")

// LockedError means that Modify has applied all changes, except to some entries that another program's
// transaction keeps locked.
type LockedError struct{ IDs []string }

func (e *LockedError) Error() string {
	return fmt.Sprintf("an open transaction has locked the record of job %q", e.IDs[0])
}

// Editor returns the changes to some entries, in their order. It leaves those alone that cannot be read.
type Editor func(ids []string, stored jobrecord.Source) []Change

// Loaded has the entry and the envelope of each record key. Either may be empty.
type Loaded struct {
	Entries   jobrecord.Source
	Envelopes []string
}

// DefaultMaxComplete is the default of tracking.Options.MaxComplete.
const DefaultMaxComplete = 100_000
