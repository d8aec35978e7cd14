package track

import (
	"context"
	"hash/fnv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// termOf must not change between releases, because terms are stored. A collision only costs a read.
func termOf(key string) recordstore.Term {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(key)) // never fails
	return recordstore.FirstHash + recordstore.Term(hash.Sum64()&(1<<52-1))
}

// termsIn returns the term of each field in a stored envelope.
func termsIn(fields []jobmatch.Field, envelope []byte, omitted recordstore.Omitted) []recordstore.Term {
	terms := make([]recordstore.Term, len(fields))
	job, err := core.Decode(envelope)
	for i, field := range fields {
		lacksMeta := field.IsMeta && omitted.Meta
		lacksPayload := !field.IsMeta && omitted.Payload
		if err != nil || lacksMeta || lacksPayload {
			terms[i] = recordstore.TermUnknown
		} else if key, ok := field.KeyIn(job.Payload, job.Meta.JSON()); ok {
			terms[i] = termOf(key)
		}
	}
	return terms
}

// indexingBackend adds the terms of the indexed fields to each change.
type indexingBackend struct {
	recordstore.Backend
	fields []jobmatch.Field
	names  []string
}

func newIndexingBackend(backend recordstore.Backend, fields []jobmatch.Field) *indexingBackend {
	b := &indexingBackend{Backend: backend, fields: fields}
	b.names = slicex.Map(fields, func(field jobmatch.Field) string { return field.Name })
	return b
}

func (b *indexingBackend) Modify(ctx context.Context, ids []string, likelyNew bool, edit recordstore.Editor) error {
	return b.Backend.Modify(ctx, ids, likelyNew, func(ids []string, entries jobrecord.Source) []recordstore.Change {
		changes := edit(ids, entries)
		b.addTerms(changes)
		return changes
	})
}

func (b *indexingBackend) addTerms(changes []recordstore.Change) {
	for i := range changes {
		changes[i].Fields = b.names
		for j := range changes[i].Rows {
			if row := &changes[i].Rows[j]; row.Envelope != nil {
				row.Terms = termsIn(b.fields, row.Envelope, row.Omitted)
			}
		}
	}
}

// loadListed returns the visible records of a field's entries, without its orphans. The key of an
// orphan may belong to a later record.
func (s entryStore) loadListed(ctx context.Context, entries []recordstore.Listed) (records []*jobrecord.Record, err error) {
	byKey, err := s.loadKeys(ctx, keysOf(entries))
	for _, entry := range entries {
		if r := byKey[entry.Key]; r != nil && r.Seq == entry.Seq {
			records = append(records, r)
		}
	}
	return records, err
}

// unindexed returns the store that the tracker was given.
func (s entryStore) unindexed() recordstore.Backend {
	if indexing, hasIndex := s.Backend.(*indexingBackend); hasIndex {
		return indexing.Backend
	}
	return s.Backend
}
