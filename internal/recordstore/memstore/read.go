package memstore

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// Read implements recordstore.Backend.
func (s *Store) Read(_ context.Context, id string) (jobrecord.Source, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return jobrecord.Encoded{s.entries[id].data}, nil
}

// Load implements recordstore.Backend.
func (s *Store) Load(_ context.Context, keys []string) (recordstore.Loaded, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entries := make(jobrecord.Encoded, len(keys))
	envelopes := make([]string, len(keys))
	for i, key := range keys {
		if r, ok := s.rows[key]; ok {
			entries[i] = s.entries[jobrecord.IDOf(key)].data
			envelopes[i] = r.envelope
		}
	}
	return recordstore.Loaded{Entries: entries, Envelopes: envelopes}, nil
}

// Markers implements recordstore.Backend.
func (s *Store) Markers(_ context.Context, ids []string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	markers := slicex.Map(ids, func(id string) string { return s.entries[id].marker })
	return markers, nil
}

// Due implements recordstore.Backend.
func (s *Store) Due(_ context.Context, now time.Time, limit int) (ids []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, n := range s.entries {
		if len(ids) < limit && !n.due.IsZero() && !n.due.After(now) {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// Logs implements recordstore.Backend.
func (s *Store) Logs(_ context.Context, key string) ([]jobrecord.LogLine, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r, ok := s.rows[key]; ok {
		return slices.Clone(r.logs), nil
	}
	return nil, nil
}

// Events implements recordstore.Backend. An event's id is its number.
func (s *Store) Events(_ context.Context, after string) (events []jobrecord.Event, next string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next = strconv.FormatInt(s.lastEvent, 10)
	position, err := strconv.ParseInt(cmp.Or(after, next), 10, 64)
	if err != nil {
		return nil, "", recordstore.ErrBadPosition
	}
	trimmed := s.lastEvent - int64(len(s.stream))
	if position < trimmed || position > s.lastEvent {
		events, position = []jobrecord.Event{{Name: recordstore.EventGap}}, trimmed
	}
	for _, event := range s.stream[position-trimmed:] {
		position++
		event.ID = strconv.FormatInt(position, 10)
		events = append(events, event)
	}
	return events, next, nil
}

// Scan implements recordstore.Backend.
func (s *Store) Scan(_ context.Context, selected recordstore.Range) (found []recordstore.Listed, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows, direction := slices.Backward(s.order), -1
	if selected.Ascending {
		rows, direction = slices.All(s.order), 1
	}
	for _, r := range rows {
		if len(found) == selected.Limit {
			return found, nil
		}
		if cmp.Compare(r.Seq, selected.From) != direction || !selected.Covers(r.index) {
			continue
		}
		if selected.Offset > 0 {
			selected.Offset--
			continue
		}
		found = append(found, r.Listed)
	}
	return found, nil
}

// Counts implements recordstore.Backend.
func (s *Store) Counts(_ context.Context, filter recordstore.Filter) (map[string]int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := map[string]int64{}
	for i, n := range s.sizes {
		if filter.Covers(i) {
			counts[i.State] += n
		}
	}
	return counts, nil
}

// Types implements recordstore.Backend.
func (s *Store) Types(context.Context) ([]string, error) {
	return s.names(func(i jobrecord.Index) string { return i.Type }), nil
}

// Processes implements recordstore.Backend.
func (s *Store) Processes(context.Context) ([]string, error) {
	return s.names(func(i jobrecord.Index) string { return i.Process }), nil
}

// names returns the distinct values of one field of the indexes that have records.
func (s *Store) names(field func(jobrecord.Index) string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := []string{}
	for i := range s.sizes {
		if i != (jobrecord.Index{}) {
			names = append(names, field(i))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// WorkTime implements recordstore.Backend.
func (s *Store) WorkTime(context.Context) (time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.worked, nil
}
