package tracking

import (
	"context"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/tracking/internal/codec"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// modify calls fn for each of the distinct ids and stores each entry atomically. After a conflict
// with another writer it calls fn again with the newer entry. fn must not keep pointers to the
// entry or its records, because their memory is reused.
func (s entryStore) modify(ctx context.Context, ids []string, fn func(*entry)) error {
	if len(ids) == 0 {
		return nil
	}
	var batches []*editBatch
	err := s.Modify(ctx, ids, func(ids, entries []string, reserve storage.Reserve) ([]storage.Change, error) {
		batch := editBatches.Get().(*editBatch)
		batches = append(batches, batch)
		return batch.edit(ids, entries, reserve, fn)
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

// deleteRecord returns the editor with which a full memory store gives up a record.
func deleteRecord(key string) storage.Editor {
	return func(ids, entries []string, reserve storage.Reserve) ([]storage.Change, error) {
		return new(editBatch).edit(ids, entries, reserve, func(n *entry) {
			e := n.at(key)
			e.changed, e.removed, e.deleted = true, true, true
		})
	}
}

// editBatches reuses the decoded entries, which would be the largest allocation of a tracked job.
var editBatches = sync.Pool{New: func() any { return new(editBatch) }}

// editBatch is the memory of one call of a storage.Editor. It is zero while it is in the pool.
type editBatch struct {
	slots   []editSlot
	changes []storage.Change
}

// editSlot has one entry, with the facts from before its edit that a storage.Change needs.
type editSlot struct {
	entryMemory
	hadMarker bool
	stale     []staleMessage
	rows      [1]storage.Row
}

// edit decodes entries, passes each to fn, numbers the new records and encodes those that have
// changed. It leaves entries in an unknown format alone.
func (b *editBatch) edit(ids, entries []string, reserve storage.Reserve, fn func(*entry)) ([]storage.Change, error) {
	b.slots = slices.Grow(b.slots[:0], len(ids))[:len(ids)]
	b.changes = slices.Grow(b.changes[:0], len(ids))
	var created []*edit
	for i, id := range ids {
		slot := &b.slots[i]
		n, err := slot.decode(id, entries[i])
		if err != nil {
			continue
		}
		slot.hadMarker = n.marker() != nil
		slot.stale = n.staleMessages()
		fn(n)
		if !n.changed() {
			continue
		}
		b.changes = append(b.changes, storage.Change{ID: id, Position: i})
		for _, e := range n.records {
			if e.Seq == 0 && e.stored() {
				created = append(created, e)
			}
		}
	}
	if err := number(created, reserve); err != nil {
		return nil, err
	}
	for i := range b.changes {
		change := &b.changes[i]
		b.slots[change.Position].describe(change)
	}
	return b.changes, nil
}

// number gives new records their sequence numbers.
func number(created []*edit, reserve storage.Reserve) error {
	if len(created) == 0 {
		return nil
	}
	last, err := reserve(len(created))
	for i, e := range created {
		e.Seq = last - int64(len(created)-1-i)
	}
	return err
}

// describe tells the store what the edit of the slot's entry means for its indexes.
func (s *editSlot) describe(change *storage.Change) {
	n := &s.entry
	if !n.empty() {
		change.Entry = codec.Encode(make([]byte, 0, 192), n, entryLayout)
	}
	m := n.marker()
	if m != nil {
		change.Marker = codec.Encode(nil, m, markerLayout)
	}
	change.HadMarker, change.Due = s.hadMarker, n.due()
	stale := n.staleMessages()
	change.StaleRemoved, change.StaleAdded = staleOnlyIn(s.stale, stale), staleOnlyIn(stale, s.stale)
	change.Rows = s.rows[:0]
	for _, e := range n.records {
		if e.changed {
			change.Rows = append(change.Rows, storage.Row{
				Key: e.key(), Seq: e.Seq, From: e.listedIn, To: e.index(),
				Finished: e.State.Finished(), Removed: e.removed, Deleted: !e.stored(), HasLogs: e.hasLogs,
				Envelope: e.envelope, Omitted: e.omitted(), Logs: e.logs, Events: e.events, Worked: e.worked,
			})
		}
	}
}
