package recordstore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// FieldIndexes lists records by the value of a field, such as payload.orderId.
//
// A writer that has the field in Change.Fields updates its index with each change. Other writers
// share the store: programs with another config. The store notices their writes,
// and reports them as missed until a tracker has indexed them. Their deletions leave orphans.
type FieldIndexes interface {
	// Coverage returns what the index of a field lacks, and keeps the index from expiring.
	Coverage(ctx context.Context, field string) (Coverage, error)
	// StartBuild creates an index if there is none, and marks all stored records as not indexed.
	StartBuild(ctx context.Context, field string) error
	// AdvanceBuild lowers Coverage.Below, unless the build or its progress is not that of c any more.
	AdvanceBuild(ctx context.Context, field string, c Coverage, below int64) (advanced bool, err error)
	// Missed returns the ids that got an envelope in the writes of c.Missed. The error is
	// ErrNotCovered if the store has forgotten some.
	Missed(ctx context.Context, c Coverage) ([]string, error)
	// ClearMissed notes that the writes of c.Missed are indexed.
	ClearMissed(ctx context.Context, field string, c Coverage) error

	// SetTerms lists records under their terms. It skips a record whose envelope has changed.
	SetTerms(ctx context.Context, field string, postings []Posting) error
	// Find is Scan for the records with a term or with TermUnknown. It ignores r.Filter and r.Offset,
	// and may return orphans. The error is ErrNotCovered unless the index is built.
	Find(ctx context.Context, field string, term Term, r Range) ([]Listed, error)
	// Sample returns up to limit records of an index from a random position.
	Sample(ctx context.Context, field string, limit int) ([]Listed, error)
	// Unlist removes orphans from an index.
	Unlist(ctx context.Context, field string, orphans []Listed) error
}

// ErrNotCovered means that an index lacks records, and needs a build.
var ErrNotCovered = errors.New("the index lacks records")

// MaxSeq is above every sequence number.
const MaxSeq = 1 << 53

// Coverage says which records an index lacks. It is zero if there is no index.
type Coverage struct {
	Build  string // identifies the latest StartBuild
	Below  int64  // records with a lower sequence number may be missing; 0 once it is built
	Missed string // a range of writes that did not update the index, or ""
}

// Term is the hash of a field's value. It is below 2⁵³.
type Term int64

// The terms that are no hash.
const (
	TermAbsent  Term = iota // the record has no such value, and is not listed
	TermUnknown             // the record may have any value
	FirstHash
)

// Posting is the term that a record has with an envelope.
type Posting struct {
	Listed
	Envelope []byte
	Term     Term
}

// maxIndexedFields bounds the cost of a write.
const maxIndexedFields = 8

// IndexedFields parses the names of tracking.Options.Index.
func IndexedFields(names []string, omitsPayloads bool) (fields []jobmatch.Field, err error) {
	if len(names) > maxIndexedFields {
		return nil, fmt.Errorf("%d fields are more than %d", len(names), maxIndexedFields)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		field, err := jobmatch.ParseField(name)
		switch {
		case err != nil:
			return nil, err
		case name == "meta."+jobrecord.RevisionKey: // StoredEnvelope leaves it out
			return nil, errors.New(name + " cannot be indexed")
		case omitsPayloads && !field.IsMeta:
			return nil, fmt.Errorf("%q cannot be indexed, because payloads are not stored", name)
		}
		fields = append(fields, field)
	}
	return fields, nil
}
