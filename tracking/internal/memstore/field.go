package memstore

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// termOverhead estimates the bytes of one record in a fieldIndex.
const termOverhead = 300

// fieldIndex misses no write and has no orphans, because every writer passes through Store.put.
type fieldIndex struct {
	coverage storage.Coverage
	terms    map[*row]storage.Term
	rows     map[storage.Term]map[*row]bool
}

func (s *Store) setTerm(index *fieldIndex, r *row, term storage.Term) {
	if old, ok := index.terms[r]; ok {
		delete(index.terms, r)
		delete(index.rows[old], r)
		if len(index.rows[old]) == 0 {
			delete(index.rows, old)
		}
		s.bytes -= termOverhead
	}
	if term == storage.TermAbsent {
		return
	}
	if index.rows[term] == nil {
		index.rows[term] = map[*row]bool{}
	}
	index.terms[r], index.rows[term][r] = term, true
	s.bytes += termOverhead
}

// updateFields applies a changed row to every index. before and after are nil if there is no row.
func (s *Store) updateFields(fields []string, changed *storage.Row, before, after *row) {
	for name, index := range s.fields {
		if before != after || changed.Removed {
			s.setTerm(index, before, storage.TermAbsent)
		}
		if after == nil || changed.Removed || changed.Envelope == nil {
			continue
		}
		term := storage.TermUnknown
		if i := slices.Index(fields, name); i >= 0 {
			term = changed.Terms[i]
		}
		s.setTerm(index, after, term)
	}
}

// Coverage implements storage.FieldIndexes.
func (s *Store) Coverage(_ context.Context, field string) (storage.Coverage, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index, ok := s.fields[field]; ok {
		return index.coverage, nil
	}
	return storage.Coverage{}, nil
}

// StartBuild implements storage.FieldIndexes.
func (s *Store) StartBuild(_ context.Context, field string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fields[field] == nil {
		s.fields[field] = &fieldIndex{terms: map[*row]storage.Term{}, rows: map[storage.Term]map[*row]bool{}}
	}
	s.fields[field].coverage = storage.Coverage{Build: strconv.FormatInt(s.seq, 10), Below: storage.MaxSeq}
	return nil
}

// AdvanceBuild implements storage.FieldIndexes.
func (s *Store) AdvanceBuild(_ context.Context, field string, c storage.Coverage, below int64) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	index := s.fields[field]
	if index.coverage != c {
		return false, nil
	}
	index.coverage.Below = below
	return true, nil
}

// SetTerms implements storage.FieldIndexes.
func (s *Store) SetTerms(_ context.Context, field string, postings []storage.Posting) error {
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

// Find implements storage.FieldIndexes.
func (s *Store) Find(_ context.Context, field string, term storage.Term, selected storage.Range) (found []storage.Listed, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	index := s.fields[field]
	if index == nil || index.coverage.Below > 0 {
		return nil, storage.ErrNotCovered
	}
	direction := -1
	if selected.Ascending {
		direction = 1
	}
	for _, rows := range []map[*row]bool{index.rows[term], index.rows[storage.TermUnknown]} {
		for r := range rows {
			if cmp.Compare(r.Seq, selected.From) == direction {
				found = append(found, r.Listed)
			}
		}
	}
	return selected.First(found), nil
}

// Missed returns none.
func (*Store) Missed(context.Context, storage.Coverage) ([]string, error) { return nil, nil }

// ClearMissed has nothing to do.
func (*Store) ClearMissed(context.Context, string, storage.Coverage) error { return nil }

// Sample returns none, because it serves to find orphans.
func (*Store) Sample(context.Context, string, int) ([]storage.Listed, error) { return nil, nil }

// Unlist has nothing to do.
func (*Store) Unlist(context.Context, string, []storage.Listed) error { return nil }

// FieldIndexes implements storage.Backend.
func (s *Store) FieldIndexes() storage.FieldIndexes { return s }

// Database implements storage.Backend.
func (*Store) Database() storage.Database { return nil }
