package tracking

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// lockedTries outlast a slow commit of another host. A store waits a moment in each.
const lockedTries = 4

// modify calls fn for each of the distinct ids and stores each entry atomically. After a conflict
// with another writer it calls fn again with the newer entry. fn must not keep pointers to the
// entry or its records, because their memory is reused.
func (s entryStore) modify(ctx context.Context, ids []string, fn func(*entry)) error {
	for tries := 1; ; tries++ {
		err := s.modifyGuessing(ctx, ids, false, fn)
		locked, isLocked := errors.AsType[*storage.LockedError](err)
		if !isLocked || tries == lockedTries {
			return err
		}
		ids = locked.IDs
	}
}

// modifyGuessing is modify, which saves a round trip if it is right that the ids are new.
func (s entryStore) modifyGuessing(ctx context.Context, ids []string, likelyNew bool, fn func(*entry)) error {
	if len(ids) == 0 {
		return nil
	}
	var batches []*editBatch
	err := s.Modify(ctx, ids, likelyNew, func(ids, entries []string) []storage.Change {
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

// deleteRecord returns the editor with which a full memory store gives up a record.
func deleteRecord(key string) storage.Editor {
	return func(ids, entries []string) []storage.Change {
		return new(editBatch).edit(ids, entries, func(n *entry) {
			e := n.at(key)
			e.changed = true
			e.removed = true
			e.deleted = true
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

// edit decodes entries, passes each to fn, and encodes those that have changed. It leaves entries in
// an unknown format alone.
func (b *editBatch) edit(ids, entries []string, fn func(*entry)) []storage.Change {
	b.changes = slices.Grow(b.changes[:0], len(ids))
	b.slots = slices.Grow(b.slots[:0], len(ids))[:len(ids)]
	for i, id := range ids {
		slot := &b.slots[i]
		n, err := slot.decode(id, entries[i])
		if err != nil {
			continue
		}
		slot.hadMarker = n.marker() != nil
		slot.stale = n.staleMessages()
		n.hadDue = !n.due().IsZero()
		fn(n)
		if n.changed() {
			b.changes = append(b.changes, storage.Change{ID: id, Position: i, IsFirstPublish: entries[i] == "" && n.isOnlyPublished()})
			slot.describe(&b.changes[len(b.changes)-1])
		}
	}
	return b.changes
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
	change.HadMarker = s.hadMarker
	change.HadDue = n.hadDue
	change.Due = n.due()
	stale := n.staleMessages()
	change.StaleRemoved = staleOnlyIn(s.stale, stale)
	change.StaleAdded = staleOnlyIn(stale, s.stale)
	change.Rows = s.rows[:0]
	for _, e := range n.records {
		for _, gone := range e.goneStale {
			// One edit may forget a publish and see its message go.
			change.StaleAdded = slices.DeleteFunc(change.StaleAdded, func(m storage.StaleMessage) bool { return m.Name == gone.Name })
			change.StaleRemoved = append(change.StaleRemoved, gone)
		}
		if e.changed {
			change.Rows = append(change.Rows, storage.Row{
				Key: e.key(), Seq: e.Seq, SeqAt: e.seqAt, From: e.listedIn, To: e.index(),
				Finished: e.State.Finished(), Removed: e.removed, Deleted: !e.stored(), HasLogs: e.hasLogs,
				Envelope: e.envelope, Omitted: e.omitted(), Logs: e.logs, Events: e.events, Worked: e.worked,
			})
		}
	}
}
