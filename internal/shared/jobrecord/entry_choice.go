package jobrecord

import (
	"cmp"
	"time"
)

// maxEventRecords bounds the records of a producer that gives all its events one id.
const maxEventRecords = 16

// recordForNewPublish chooses the record for a publish that no record lists. The first rule that finds one applies:
//
//  1. A dead letter that is replayed to another process keeps its record.
//  2. A CloudEvent has its own rules, because its id is unique only within its source.
//  3. Any job joins the record of its process, or gets a new one.
func (entry *Entry) recordForNewPublish(u *Update, now time.Time) *Edit {
	// SeenBy may have left the dead record out.
	allSubscribers := cmp.Or(entry.whole, entry)
	chosen := allSubscribers.replayedFrom(u)
	if chosen == nil && u.IsEvent {
		chosen = entry.recordForEvent(u, now)
	}
	if chosen == nil {
		chosen = entry.recordFor(u.Process)
	}
	return chosen
}

// replayedFrom returns the dead record that follows its replay to another process, or nil.
func (entry *Entry) replayedFrom(u *Update) *Edit {
	if u.Job.Meta.Replayed() == 0 || len(entry.VisibleIn(u.Process)) > 0 {
		return nil
	}
	return entry.first(u.isReplayOf)
}

// isReplayOf relies on a replay adding one to the revision.
func (u *Update) isReplayOf(e *Edit) bool { return e.State == StateDead && e.Revision == u.Revision-1 }

// recordForEvent keeps different events with one id apart. It returns nil if it has no record for the update.
func (entry *Entry) recordForEvent(u *Update, now time.Time) *Edit {
	isNewEvent := u.Foreign && u.Job.Meta.Replayed() == 0
	if !isNewEvent {
		// A replay or an operator's retry joins the record that it comes from.
		return entry.first(func(e *Edit) bool {
			isBeingRetried := e.LockedUntil.After(now)
			return e.BelongsTo(u.Process) && (u.isReplayOf(e) || isBeingRetried)
		})
	}
	// A new event leaves the unfinished and dead records alone, because they may still need an operator.
	reusable := entry.first(func(e *Edit) bool {
		hasEnded := !e.Visible() || e.State == StateComplete || e.State == StateDiscarded
		return hasEnded && (e.Process == "" || e.BelongsTo(u.Process))
	})
	if reusable == nil && len(entry.Records) < maxEventRecords {
		return entry.addRecord()
	}
	return reusable
}

// recordFor returns the record of a process, or else one that belongs to no process, or else a new one.
func (entry *Entry) recordFor(process string) *Edit {
	e := entry.first(func(e *Edit) bool { return e.BelongsTo(process) })
	if e == nil {
		e = entry.first(func(e *Edit) bool { return e.Process == "" })
	}
	if e == nil {
		e = entry.addRecord()
	}
	return e
}

// addRecord appends a blank record in the next slot. A view adds it to the whole entry too.
func (entry *Entry) addRecord() *Edit {
	var e *Edit
	if entry.whole != nil {
		e = entry.whole.addRecord()
	} else {
		e = &Edit{}
		e.ID = entry.ID
		e.Slot = entry.Records[len(entry.Records)-1].Slot + 1
	}
	entry.Records = append(entry.Records, e)
	return e
}
