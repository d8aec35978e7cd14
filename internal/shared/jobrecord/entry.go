package jobrecord

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Entry has all records of one job id. A store reads and writes it atomically.
//
// It nearly always has one record. It has more if the id was published to several processes, if several subscribers
// have received it, or if CloudEvents share it. entry_choice.go says which record a new publish joins.
//
// A Record is the stored state of the job in one process. An Edit embeds a Record, and adds what the store must write
// after a change, such as events and log lines. An entry holds each record as an Edit, even if nothing changes.
type Entry struct {
	ID string
	// Records is never empty in an entry from a store: that of an unknown id has one blank record, without a state.
	Records []*Edit
	// HadDue reports that the store had a due time for the entry before the edit.
	HadDue bool
	// whole is the complete entry if this one is a view from SeenBy, and otherwise nil.
	whole *Entry
}

// SlotSeparator separates the job id from the slot in a record's key. It cannot occur in UTF-8.
const SlotSeparator = "\xff\x00"

// Key names a record in indexes, and in the keys of its envelope and log. The records of an entry are numbered by
// their Slot. The key of the first is the job id, and those of the others add the slot.
func (r *Record) Key() string {
	if r.Slot == 0 {
		return r.ID
	}
	return r.ID + SlotSeparator + strconv.Itoa(r.Slot)
}

// IDOf returns the job id in a record's key.
func IDOf(key string) string {
	id, _, _ := strings.Cut(key, SlotSeparator)
	return id
}

// At returns the record with a key, or nil.
func (entry *Entry) At(key string) *Edit {
	return entry.first(func(e *Edit) bool { return e.State != "" && e.Key() == key })
}

// first returns nil if no record matches.
func (entry *Entry) first(matches func(*Edit) bool) *Edit {
	for _, e := range entry.Records {
		if matches(e) {
			return e
		}
	}
	return nil
}

// BelongsTo accepts the publisher's and the worker's name for a queue, which can differ.
func (r *Record) BelongsTo(process string) bool {
	return r.Process == process || r.PublishedAs == process
}

// VisibleIn returns the visible records of a process, or of all if it is empty.
func (entry *Entry) VisibleIn(process string) []*Edit {
	return slices.DeleteFunc(slices.Clone(entry.Records), func(e *Edit) bool {
		isOfAnother := process != "" && !e.BelongsTo(process)
		return !e.Visible() || isOfAnother
	})
}

// IsLocked reports whether a record is being published again.
func (entry *Entry) IsLocked(now time.Time) bool {
	return slices.ContainsFunc(entry.Records, func(e *Edit) bool { return e.LockedUntil.After(now) })
}

// The methods below tell a store what to write after an edit.

// Changed reports whether the store must write the entry.
func (entry *Entry) Changed() bool {
	return slices.ContainsFunc(entry.Records, func(e *Edit) bool { return e.Changed })
}

// Stored reports whether the record exists after the edit. A removed record may still be stored, invisibly, for
// example to keep a cancellation.
func (e *Edit) Stored() bool { return e.State != "" && !e.Deleted }

// Empty reports whether no record exists after the edit.
func (entry *Entry) Empty() bool { return !slices.ContainsFunc(entry.Records, (*Edit).Stored) }

// IsOnlyPublished reports whether the edit of a new entry was a single publish, for which a store has a faster write.
// Whatever else happens to a job adds an event, a step or a second publish.
func (entry *Entry) IsOnlyPublished() bool {
	e := entry.Records[0]
	hasOneEvent := len(e.Events) == 1 && e.Events[0].Name == EventEnqueue
	hasNotRun := e.Step == 0 && len(e.Attempts) == 0
	return len(entry.Records) == 1 && len(e.Publishes) == 1 && hasOneEvent && hasNotRun
}

// Due returns when maintenance must next handle the entry, or the zero time: at the end of a delay or a lease, or to
// delete a removed record. Ready and finished records need no such time, because retention finds them in their index.
func (entry *Entry) Due() (earliest time.Time) {
	for _, e := range entry.Records {
		isLeftToRetention := !e.Removed && e.State.expires()
		if !e.Stored() || isLeftToRetention {
			continue
		}
		if earliest.IsZero() || e.Due.Before(earliest) {
			earliest = e.Due
		}
	}
	return earliest
}
