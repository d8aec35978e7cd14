package track

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// entryStore reads and changes the entries of a backend.
type entryStore struct{ recordstore.Backend }

// read returns the entry of an id, without envelopes.
func (s entryStore) read(ctx context.Context, id string) (*jobrecord.Entry, error) {
	stored, err := s.Read(ctx, id)
	if err != nil {
		return nil, err
	}
	return jobrecord.Read(id, stored, 0)
}

// load returns the records that exist, in the order of keys, with their envelopes.
func (s entryStore) load(ctx context.Context, keys []string) (records []*jobrecord.Record, err error) {
	loaded, err := s.Load(ctx, keys)
	if err != nil {
		return nil, err
	}
	for i := range loaded.Envelopes {
		n, err := jobrecord.Read(jobrecord.IDOf(keys[i]), loaded.Entries, i)
		if err != nil {
			return nil, err
		}
		e := n.At(keys[i])
		if e != nil {
			e.Envelope = []byte(loaded.Envelopes[i])
			records = append(records, &e.Record)
		}
	}
	return records, nil
}

// markers returns the markers of those ids that have one in a known format.
func (s entryStore) markers(ctx context.Context, ids []string) (map[string]*jobrecord.Marker, error) {
	values, err := s.Markers(ctx, ids)
	markers := map[string]*jobrecord.Marker{}
	for i, data := range values {
		if data != "" {
			m := new(jobrecord.Marker)
			unreadable := codec.Decode(data, m, jobrecord.MarkerLayout)
			if unreadable == nil {
				markers[ids[i]] = m
			}
		}
	}
	return markers, err
}

// scan lists up to q.Limit jobs after the sequence number from, skipping q.Offset. It applies only
// the query's process, type, state and order.
func (s entryStore) scan(ctx context.Context, q tracking.Query, from int64) ([]recordstore.Listed, error) {
	return s.Scan(ctx, recordstore.Range{Filter: filterOf(&q), Ascending: q.Ascending, From: from, Offset: q.Offset, Limit: q.Limit})
}

// counts has an element for every state.
func (s entryStore) counts(ctx context.Context, process, jobType string) (map[tracking.State]int64, error) {
	q := tracking.Query{Process: process, Type: jobType}
	found, err := s.Counts(ctx, filterOf(&q))
	if err != nil {
		return nil, err
	}
	counts := map[tracking.State]int64{}
	for _, state := range tracking.States() {
		counts[state] = found[string(state)]
	}
	return counts, nil
}

func keysOf(listed []recordstore.Listed) []string {
	return slicex.Map(listed, func(record recordstore.Listed) string { return record.Key })
}

// lockedTries outlast a slow commit of another host. A store waits a moment in each.
const lockedTries = 4

// modify is recordstore.ModifyEntries that tries locked entries again.
func (s entryStore) modify(ctx context.Context, ids []string, fn func(*jobrecord.Entry)) error {
	for tries := 1; ; tries++ {
		err := recordstore.ModifyEntries(ctx, s.Backend, ids, false, fn)
		locked, isLocked := errors.AsType[*recordstore.LockedError](err)
		if !isLocked || tries == lockedTries {
			return err
		}
		ids = locked.IDs
	}
}

// loadKey returns a visible record with its envelope.
func (s entryStore) loadKey(ctx context.Context, key string) (*jobrecord.Record, error) {
	records, err := s.load(ctx, []string{key})
	if len(records) == 0 || !records[0].Visible() {
		return nil, cmp.Or(storeError(err), notFound(jobrecord.IDOf(key)))
	}
	return records[0], nil
}

// loadKeys returns the visible records among keys, with their envelopes.
func (s entryStore) loadKeys(ctx context.Context, keys []string) (map[string]*jobrecord.Record, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	records, err := s.load(ctx, keys)
	byKey := make(map[string]*jobrecord.Record, len(records))
	for _, r := range records {
		if r.Visible() {
			byKey[r.Key()] = r
		}
	}
	return byKey, storeError(err)
}

// modifyListed edits those of the listed records that are still in a state.
func (s entryStore) modifyListed(ctx context.Context, found []recordstore.Listed, state tracking.State, fn func(*jobrecord.Edit)) error {
	keys := keysOf(found)
	return s.modify(ctx, distinct(slicex.Map(keys, jobrecord.IDOf)), func(n *jobrecord.Entry) {
		for _, e := range n.Records {
			if e.Visible() && tracking.State(e.State) == state && (len(n.Records) == 1 || slices.Contains(keys, e.Key())) {
				fn(e)
			}
		}
	})
}

func (s entryStore) eraseErrors(ctx context.Context, ids recordstore.IDSet) error {
	if len(ids) == 0 {
		return nil
	}
	return storeError(s.EraseErrors(ctx, ids))
}

func distinct(ids []string) []string { return slices.Compact(slices.Sorted(slices.Values(ids))) }
