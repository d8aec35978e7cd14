package tracking

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// entry is the unit that a store reads and writes: the records of one job id. There is one
// record for each process that the id was published to and for each further subscriber, so nearly always just one.
type entry struct {
	id      string
	records []*edit // the first record is blank if it is unused
	// hadDue reports that the store had a due time for the entry before the edit.
	hadDue bool
	// whole is set in a view that has only the records of one subscriber.
	whole *entry
}

// key names a record in indexes and in the keys of its envelope and log.
func (r *record) key() string {
	if r.slot == 0 {
		return r.ID
	}
	return r.ID + storage.SlotSeparator + strconv.Itoa(r.slot)
}

// idsOf returns the job id in each key.
func idsOf(keys []string) []string {
	ids := make([]string, len(keys))
	for i, key := range keys {
		ids[i] = storage.IDOf(key)
	}
	return ids
}

func distinct(ids []string) []string { return slices.Compact(slices.Sorted(slices.Values(ids))) }

// at returns the record with a key, or nil.
func (n *entry) at(key string) *edit {
	for _, e := range n.records {
		if e.State != "" && e.key() == key {
			return e
		}
	}
	return nil
}

func (n *entry) changed() bool {
	return slices.ContainsFunc(n.records, func(e *edit) bool { return e.changed })
}

// isOnlyPublished reports whether the edit of a new entry was a single publish. Whatever else happens to a job adds an event,
// a step or a second publish.
func (n *entry) isOnlyPublished() bool {
	e := n.records[0]
	hasOneEvent := len(e.events) == 1 && e.events[0].Name == string(EventEnqueue)
	return len(n.records) == 1 && hasOneEvent && len(e.publishes) == 1 && e.step == 0 && len(e.Attempts) == 0
}

func (e *edit) stored() bool { return e.State != "" && !e.deleted }

func (n *entry) empty() bool { return !slices.ContainsFunc(n.records, (*edit).stored) }

// due returns when maintenance next handles the entry, or the zero time. Listed records that
// can only expire need no such time: retention finds them through their index.
func (n *entry) due() (due time.Time) {
	for _, e := range n.records {
		if e.stored() && (e.removed || !e.State.expires()) && (due.IsZero() || e.due.Before(due)) {
			due = e.due
		}
	}
	return due
}

// belongsTo accepts the publisher's and the worker's name for a queue, which can differ.
func (r *record) belongsTo(process string) bool { return r.Process == process || r.origin == process }

// recordFor returns the record that a new publish to a process joins.
func (n *entry) recordFor(process string) *edit {
	i := slices.IndexFunc(n.records, func(e *edit) bool { return e.belongsTo(process) })
	if i < 0 {
		i = slices.IndexFunc(n.records, func(e *edit) bool { return e.Process == "" })
	}
	if i >= 0 {
		return n.records[i]
	}
	return n.addRecord()
}

// maxEventRecords bounds the records of a producer that gives all its events one id.
const maxEventRecords = 16

// recordForEvent is recordFor for a CloudEvent, whose id is unique only within its source. A new event therefore
// leaves the records alone that may still need an operator. A retry or replay joins the record that it comes from.
func (n *entry) recordForEvent(u *update, now time.Time) *edit {
	isNew := u.foreign && u.job.Meta.Replayed() == 0
	i := slices.IndexFunc(n.records, func(e *edit) bool {
		if isNew {
			hasEnded := !e.visible() || e.State == StateComplete || e.State == StateDiscarded
			return hasEnded && (e.Process == "" || e.belongsTo(u.process))
		}
		isReplayed := e.State == StateDead && e.revision == u.revision-1
		return e.belongsTo(u.process) && (isReplayed || e.lockedUntil.After(now))
	})
	switch {
	case i >= 0:
		return n.records[i]
	case isNew && len(n.records) < maxEventRecords:
		return n.addRecord()
	}
	return n.recordFor(u.process)
}

func (n *entry) addRecord() *edit {
	if n.whole != nil {
		n.records = append(n.records, n.whole.addRecord())
		return n.records[len(n.records)-1]
	}
	e := &edit{}
	e.ID = n.id
	e.slot = n.records[len(n.records)-1].slot + 1
	n.records = append(n.records, e)
	return e
}

// replayedFrom returns the dead record that follows its replay to another process, or nil.
func (n *entry) replayedFrom(u *update) *edit {
	if u.job.Meta.Replayed() == 0 || len(n.visibleIn(u.process)) > 0 {
		return nil
	}
	for _, e := range n.records {
		if e.State == StateDead && e.revision == u.revision-1 {
			return e
		}
	}
	return nil
}

// visibleIn returns the listed records of a process, or of all if it is empty.
func (n *entry) visibleIn(process string) []*edit {
	return slices.DeleteFunc(slices.Clone(n.records), func(e *edit) bool {
		return !e.visible() || (process != "" && !e.belongsTo(process))
	})
}

func newest(records []*edit) *edit {
	return slices.MaxFunc(records, func(a, b *edit) int { return cmp.Compare(a.revision, b.revision) })
}

// only returns the record that a request means. One process has several only after a move, or for CloudEvents.
func (n *entry) only(records []*edit) (*edit, error) {
	var processes []string
	for _, e := range records {
		processes = append(processes, e.Process)
	}
	processes = distinct(processes)
	switch len(processes) {
	case 0:
		return nil, notFound(n.id)
	case 1:
		return newest(records), nil
	}
	err := fmt.Errorf("%w: job %q is in %s; name the process", ErrAmbiguous, n.id, strings.Join(processes, " and "))
	if areOfOneEvent(records) {
		return nil, subscribersError{err, processes}
	}
	return nil, err
}
