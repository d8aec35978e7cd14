package memstore

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/internal/recordstore"
)

// termOverhead estimates the bytes of one record in a fieldIndex.
const termOverhead = 300

// fieldIndex misses no write and has no orphans, because every writer passes through Store.put.
type fieldIndex struct {
	coverage recordstore.Coverage
	terms    map[*row]recordstore.Term
	rows     map[recordstore.Term]map[*row]bool
}

func (s *Store) setTerm(index *fieldIndex, r *row, term recordstore.Term) {
	if old, ok := index.terms[r]; ok {
		delete(index.terms, r)
		delete(index.rows[old], r)
		if len(index.rows[old]) == 0 {
			delete(index.rows, old)
		}
		s.bytes -= termOverhead
	}
	if term == recordstore.TermAbsent {
		return
	}
	if index.rows[term] == nil {
		index.rows[term] = map[*row]bool{}
	}
	index.terms[r], index.rows[term][r] = term, true
	s.bytes += termOverhead
}

// updateFields applies a changed row to every index. before and after are nil if there is no row.
func (s *Store) updateFields(fields []string, changed *recordstore.Row, before, after *row) {
	for name, index := range s.fields {
		if before != after || changed.Removed {
			s.setTerm(index, before, recordstore.TermAbsent)
		}
		if after == nil || changed.Removed || changed.Envelope == nil {
			continue
		}
		term := recordstore.TermUnknown
		if i := slices.Index(fields, name); i >= 0 {
			term = changed.Terms[i]
		}
		s.setTerm(index, after, term)
	}
}

// fieldIndexes implements recordstore.FieldIndexes under the lock of its store.
type fieldIndexes struct{ store *Store }

// Coverage implements recordstore.FieldIndexes.
func (x fieldIndexes) Coverage(_ context.Context, field string) (recordstore.Coverage, error) {
	s := x.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if index, ok := s.fields[field]; ok {
		return index.coverage, nil
	}
	return recordstore.Coverage{}, nil
}

// StartBuild implements recordstore.FieldIndexes.
func (x fieldIndexes) StartBuild(_ context.Context, field string) error {
	s := x.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fields[field] == nil {
		s.fields[field] = &fieldIndex{terms: map[*row]recordstore.Term{}, rows: map[recordstore.Term]map[*row]bool{}}
	}
	s.fields[field].coverage = recordstore.Coverage{Build: strconv.FormatInt(s.seq, 10), Below: recordstore.MaxSeq}
	return nil
}

// AdvanceBuild implements recordstore.FieldIndexes.
func (x fieldIndexes) AdvanceBuild(_ context.Context, field string, c recordstore.Coverage, below int64) (bool, error) {
	s := x.store
	s.mu.Lock()
	defer s.mu.Unlock()
	index := s.fields[field]
	if index.coverage != c {
		return false, nil
	}
	index.coverage.Below = below
	return true, nil
}

// SetTerms implements recordstore.FieldIndexes.
func (x fieldIndexes) SetTerms(_ context.Context, field string, postings []recordstore.Posting) error {
	s := x.store
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range postings {
		if r, ok := s.rows[p.Key]; ok && r.envelope == string(p.Envelope) {
			s.setTerm(s.fields[field], r, p.Term)
		}
	}
	s.compact()
	return nil
}

// Find implements recordstore.FieldIndexes.
func (x fieldIndexes) Find(_ context.Context, field string, term recordstore.Term, selected recordstore.Range) (found []recordstore.Listed, err error) {
	s := x.store
	s.mu.Lock()
	defer s.mu.Unlock()
	index := s.fields[field]
	if index == nil || index.coverage.Below > 0 {
		return nil, recordstore.ErrNotCovered
	}
	direction := -1
	if selected.Ascending {
		direction = 1
	}
	for _, rows := range []map[*row]bool{index.rows[term], index.rows[recordstore.TermUnknown]} {
		for r := range rows {
			if cmp.Compare(r.Seq, selected.From) == direction {
				found = append(found, r.Listed)
			}
		}
	}
	return selected.First(found), nil
}

// Missed returns none.
func (fieldIndexes) Missed(context.Context, recordstore.Coverage) ([]string, error) { return nil, nil }

// ClearMissed has nothing to do.
func (fieldIndexes) ClearMissed(context.Context, string, recordstore.Coverage) error { return nil }

// Sample returns none, because it serves to find orphans.
func (fieldIndexes) Sample(context.Context, string, int) ([]recordstore.Listed, error) {
	return nil, nil
}

// Unlist has nothing to do.
func (fieldIndexes) Unlist(context.Context, string, []recordstore.Listed) error { return nil }

// FieldIndexes implements recordstore.Backend.
func (s *Store) FieldIndexes() recordstore.FieldIndexes { return fieldIndexes{store: s} }

// Database implements recordstore.Backend.
func (*Store) Database() recordstore.Database { return nil }
