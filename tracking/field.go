package tracking

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// maxIndexedFields bounds the cost of a write.
const maxIndexedFields = 8

// CheckIndex returns what is wrong with o.Index, or nil.
func (o Options) CheckIndex() error {
	_, err := o.indexedFields()
	return err
}

func (o Options) indexedFields() (fields []jobmatch.Field, err error) {
	if len(o.Index) > maxIndexedFields {
		return nil, fmt.Errorf("%d fields are more than %d", len(o.Index), maxIndexedFields)
	}
	for _, name := range distinct(o.Index) {
		field, err := jobmatch.ParseField(name)
		switch {
		case err != nil:
			return nil, err
		case name == "meta."+jobrecord.RevisionKey: // StoredEnvelope leaves it out
			return nil, errors.New(name + " cannot be indexed")
		case o.OmitPayloads && !field.IsMeta:
			return nil, fmt.Errorf("%q cannot be indexed, because payloads are not stored", name)
		}
		fields = append(fields, field)
	}
	return fields, nil
}

// termOf must not change between releases, because terms are stored. A collision only costs a read.
func termOf(key string) storage.Term {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(key)) // never fails
	return storage.FirstHash + storage.Term(hash.Sum64()&(1<<52-1))
}

// termsIn returns the term of each field in a stored envelope.
func termsIn(fields []jobmatch.Field, envelope []byte, omitted storage.Omitted) []storage.Term {
	terms := make([]storage.Term, len(fields))
	job, err := core.Decode(envelope)
	for i, field := range fields {
		lacksMeta := field.IsMeta && omitted.Meta
		lacksPayload := !field.IsMeta && omitted.Payload
		if err != nil || lacksMeta || lacksPayload {
			terms[i] = storage.TermUnknown
		} else if key, ok := field.KeyIn(job.Payload, job.Meta.JSON()); ok {
			terms[i] = termOf(key)
		}
	}
	return terms
}

func omittedIn(r *jobrecord.Record) storage.Omitted {
	return storage.Omitted{Payload: !r.HasPayload, Meta: r.MetaOmitted}
}

// indexingBackend adds the terms of the indexed fields to each change.
type indexingBackend struct {
	storage.Backend
	fields []jobmatch.Field
	names  []string
}

func newIndexingBackend(backend storage.Backend, fields []jobmatch.Field) *indexingBackend {
	b := &indexingBackend{Backend: backend, fields: fields}
	for _, field := range fields {
		b.names = append(b.names, field.Name)
	}
	return b
}

func (b *indexingBackend) Modify(ctx context.Context, ids []string, likelyNew bool, edit storage.Editor) error {
	return b.Backend.Modify(ctx, ids, likelyNew, func(ids []string, entries jobrecord.Source) []storage.Change {
		changes := edit(ids, entries)
		b.addTerms(changes)
		return changes
	})
}

func (b *indexingBackend) addTerms(changes []storage.Change) {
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
func (t *Tracker) loadListed(ctx context.Context, entries []storage.Listed) (records []*jobrecord.Record, err error) {
	byKey, err := t.loadKeys(ctx, keysOf(entries))
	for _, entry := range entries {
		if r := byKey[entry.Key]; r != nil && r.Seq == entry.Seq {
			records = append(records, r)
		}
	}
	return records, err
}
