package jobrecord

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Entry is the unit that a store reads and writes: the records of one job id. There is one
// record for each process that the id was published to and for each further subscriber, so nearly always just one.
type Entry struct {
	ID      string
	Records []*Edit // the first record is blank if it is unused
	// HadDue reports that the store had a due time for the entry before the edit.
	HadDue bool
	// whole is set in a view that has only the records of one subscriber.
	whole *Entry
}

// Key names a record in indexes and in the keys of its envelope and log.
func (r *Record) Key() string {
	if r.Slot == 0 {
		return r.ID
	}
	return r.ID + SlotSeparator + strconv.Itoa(r.Slot)
}

// At returns the record with a key, or nil.
func (entry *Entry) At(key string) *Edit {
	for _, e := range entry.Records {
		if e.State != "" && e.Key() == key {
			return e
		}
	}
	return nil
}

// Changed reports whether the store must write the entry.
func (entry *Entry) Changed() bool {
	return slices.ContainsFunc(entry.Records, func(e *Edit) bool { return e.Changed })
}

// IsOnlyPublished reports whether the edit of a new entry was a single publish. Whatever else happens to a job adds an event,
// a step or a second publish.
func (entry *Entry) IsOnlyPublished() bool {
	e := entry.Records[0]
	hasOneEvent := len(e.Events) == 1 && e.Events[0].Name == EventEnqueue
	return len(entry.Records) == 1 && hasOneEvent && len(e.Publishes) == 1 && e.Step == 0 && len(e.Attempts) == 0
}

// Stored reports whether the record exists after the edit.
func (e *Edit) Stored() bool { return e.State != "" && !e.Deleted }

// Empty reports whether no record exists after the edit.
func (entry *Entry) Empty() bool { return !slices.ContainsFunc(entry.Records, (*Edit).Stored) }

// Due returns when maintenance next handles the entry, or the zero time. Listed records that
// can only expire need no such time: retention finds them through their index.
func (entry *Entry) Due() (due time.Time) {
	for _, e := range entry.Records {
		if e.Stored() && (e.Removed || !e.State.expires()) && (due.IsZero() || e.Due.Before(due)) {
			due = e.Due
		}
	}
	return due
}

// BelongsTo accepts the publisher's and the worker's name for a queue, which can differ.
func (r *Record) BelongsTo(process string) bool {
	return r.Process == process || r.PublishedAs == process
}

// recordFor returns the record that a new publish to a process joins.
func (entry *Entry) recordFor(process string) *Edit {
	i := slices.IndexFunc(entry.Records, func(e *Edit) bool { return e.BelongsTo(process) })
	if i < 0 {
		i = slices.IndexFunc(entry.Records, func(e *Edit) bool { return e.Process == "" })
	}
	if i >= 0 {
		return entry.Records[i]
	}
	return entry.addRecord()
}

// maxEventRecords bounds the records of a producer that gives all its events one id.
const maxEventRecords = 16

// recordForEvent is recordFor for a CloudEvent, whose id is unique only within its source. A new event therefore
// leaves the records alone that may still need an operator. A retry or replay joins the record that it comes from.
func (entry *Entry) recordForEvent(u *Update, now time.Time) *Edit {
	isNew := u.Foreign && u.Job.Meta.Replayed() == 0
	i := slices.IndexFunc(entry.Records, func(e *Edit) bool {
		if isNew {
			hasEnded := !e.Visible() || e.State == StateComplete || e.State == StateDiscarded
			return hasEnded && (e.Process == "" || e.BelongsTo(u.Process))
		}
		isReplayed := e.State == StateDead && e.Revision == u.Revision-1
		return e.BelongsTo(u.Process) && (isReplayed || e.LockedUntil.After(now))
	})
	switch {
	case i >= 0:
		return entry.Records[i]
	case isNew && len(entry.Records) < maxEventRecords:
		return entry.addRecord()
	}
	return entry.recordFor(u.Process)
}

func (entry *Entry) addRecord() *Edit {
	if entry.whole != nil {
		entry.Records = append(entry.Records, entry.whole.addRecord())
		return entry.Records[len(entry.Records)-1]
	}
	e := &Edit{}
	e.ID = entry.ID
	e.Slot = entry.Records[len(entry.Records)-1].Slot + 1
	entry.Records = append(entry.Records, e)
	return e
}

// replayedFrom returns the dead record that follows its replay to another process, or nil.
func (entry *Entry) replayedFrom(u *Update) *Edit {
	if u.Job.Meta.Replayed() == 0 || len(entry.VisibleIn(u.Process)) > 0 {
		return nil
	}
	for _, e := range entry.Records {
		if e.State == StateDead && e.Revision == u.Revision-1 {
			return e
		}
	}
	return nil
}

// VisibleIn returns the listed records of a process, or of all if it is empty.
func (entry *Entry) VisibleIn(process string) []*Edit {
	return slices.DeleteFunc(slices.Clone(entry.Records), func(e *Edit) bool {
		return !e.Visible() || (process != "" && !e.BelongsTo(process))
	})
}

// IsLocked reports whether a record is being published again.
func (entry *Entry) IsLocked(now time.Time) bool {
	for _, e := range entry.Records {
		if e.LockedUntil.After(now) {
			return true
		}
	}
	return false
}

// SlotSeparator follows the job id in the key of every record of an entry but the first, whose key
// is the id. It cannot occur in UTF-8.
const SlotSeparator = "\xff\x00"

// IDOf returns the job id in a record's key.
func IDOf(key string) string {
	id, _, _ := strings.Cut(key, SlotSeparator)
	return id
}
