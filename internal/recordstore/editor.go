package recordstore

import (
	"context"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// ModifyEntries calls fn for each of the distinct ids and stores each entry atomically. After a conflict with another writer
// it calls fn again with the newer entry. fn must not keep pointers to the entry or its records, because their memory is
// reused. likelyNew saves a round trip if it is right; see Backend.Modify.
func ModifyEntries(ctx context.Context, store Backend, ids []string, likelyNew bool, fn func(*jobrecord.Entry)) error {
	if len(ids) == 0 {
		return nil
	}
	var batches []*editBatch
	err := store.Modify(ctx, ids, likelyNew, func(ids []string, entries jobrecord.Source) []Change {
		batch := editBatches.Get().(*editBatch)
		batches = append(batches, batch)
		return batch.edit(ids, entries, fn)
	})
	if err != nil { // the store may still be sending arguments that point into the batches
		return err
	}
	for _, batch := range batches {
		clear(batch.slots)
		clear(batch.changes)
		editBatches.Put(batch)
	}
	return nil
}

// Edit passes each entry to fn, and describes those that have changed. It is the body of an Editor.
func Edit(ids []string, entries jobrecord.Source, fn func(*jobrecord.Entry)) []Change {
	return new(editBatch).edit(ids, entries, fn)
}

// editBatches reuses the decoded entries, which would be the largest allocation of a tracked job.
var editBatches = sync.Pool{New: func() any { return new(editBatch) }}

// editBatch is the memory of one call of a Editor. It is zero while it is in the pool.
type editBatch struct {
	slots   []editSlot
	changes []Change
}

// editSlot has one entry, with the facts from before its edit that a Change needs.
type editSlot struct {
	jobrecord.EntryMemory
	hadMarker bool
	stale     []jobrecord.StaleMessage
	rows      [1]Row
}

// edit passes each entry to fn, and describes those that have changed. It leaves entries in an unknown format alone.
func (b *editBatch) edit(ids []string, entries jobrecord.Source, fn func(*jobrecord.Entry)) []Change {
	b.changes = slices.Grow(b.changes[:0], len(ids))
	b.slots = slices.Grow(b.slots[:0], len(ids))[:len(ids)]
	for i, id := range ids {
		slot := &b.slots[i]
		n, err := slot.Read(id, entries, i)
		if err != nil {
			continue
		}
		slot.hadMarker = n.Marker() != nil
		slot.stale = n.StaleMessages()
		n.HadDue = !n.Due().IsZero()
		wasUnknown := n.Empty()
		fn(n)
		staysUnknown := wasUnknown && n.Empty()
		if n.Changed() && !staysUnknown {
			b.changes = append(b.changes, Change{ID: id, Position: i, IsFirstPublish: wasUnknown && n.IsOnlyPublished()})
			slot.describe(&b.changes[len(b.changes)-1])
		}
	}
	return b.changes
}

// describe tells the store what the edit of the slot's entry means for its indexes.
func (s *editSlot) describe(change *Change) {
	n := &s.Entry
	if !n.Empty() {
		change.Entry = n
	}
	m := n.Marker()
	if m != nil {
		change.Marker = codec.Encode(nil, m, jobrecord.MarkerLayout)
	}
	change.HadMarker = s.hadMarker
	change.HadDue = n.HadDue
	change.Due = n.Due()
	stale := n.StaleMessages()
	change.StaleRemoved = jobrecord.StaleOnlyIn(s.stale, stale)
	change.StaleAdded = jobrecord.StaleOnlyIn(stale, s.stale)
	change.Rows = s.rows[:0]
	for _, e := range n.Records {
		for _, gone := range e.DroppedStale {
			// One edit may forget a publish and see its message go.
			change.StaleAdded = slices.DeleteFunc(change.StaleAdded, func(m jobrecord.StaleMessage) bool { return m.Name == gone.Name })
			change.StaleRemoved = append(change.StaleRemoved, gone)
		}
		if e.Changed {
			change.Rows = append(change.Rows, Row{
				Key: e.Key(), Record: &e.Record, From: e.ListedIn, To: e.Index(),
				Finished: e.State.Finished(), Removed: e.Removed, Deleted: !e.Stored(), HasLogs: e.HasLogs,
				Envelope: e.Envelope, Omitted: OmittedIn(&e.Record), Logs: e.Logs, Events: e.Events, Worked: e.Worked,
			})
		}
	}
}

// OmittedIn returns the parts of its job that a record does not store.
func OmittedIn(r *jobrecord.Record) Omitted {
	return Omitted{Payload: !r.HasPayload, Meta: r.MetaOmitted}
}
