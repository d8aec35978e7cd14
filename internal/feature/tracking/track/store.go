package track

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// StoreName returns the kind of the store and its prefix. Unlike its address, that is the same for all programs that share it.
func (t *Tracker) StoreName() string { return t.store.Name() }

// Uses reports whether store has the tracker's records: the same server, database, and schema or prefix.
// A host asks this about a store from Go code.
func (t *Tracker) Uses(store tracking.Store) bool {
	location := t.store.Location()
	return location != "" && location == store.Location()
}

// entryStore reads the entries of a backend. editor.go changes them.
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
	keys := make([]string, len(listed))
	for i, record := range listed {
		keys[i] = record.Key
	}
	return keys
}
