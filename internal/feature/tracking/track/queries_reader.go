package track

import (
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// reader loads the records that a query must examine, in the order of their sequence numbers. A database
// finds them itself. On other stores it uses the index of a field while that is known to be complete, and
// otherwise scans.
type reader struct {
	queries *Queries
	where   conditions
	indexed *jobmatch.Condition // It is nil for a scan.
}

// readerFor chooses the indexed condition with the fewest records.
func (qs *Queries) readerFor(ctx context.Context, where conditions) *reader {
	const enough = 1000
	chosen, fewest := &reader{queries: qs, where: where}, enough+1
	for _, c := range where {
		if !slices.Contains(qs.options.Index, c.Name) || qs.indexer == nil {
			continue
		}
		_, err := qs.indexer.catchUp(ctx, c.Field)
		if err != nil {
			continue // A scan needs fewer permissions and no free memory, and reports an outage.
		}
		found, err := qs.store.FieldIndexes().Find(ctx, c.Name, termOf(c.Key()), recordstore.Range{Ascending: true, Limit: enough})
		if err == nil && len(found) < fewest {
			chosen.indexed = &c
			fewest = len(found)
		}
	}
	return chosen
}

// next returns up to q.Limit candidates after the sequence number from, and their records.
func (r *reader) next(ctx context.Context, q tracking.Query, from int64) (recordstore.Candidates, []*jobrecord.Record, error) {
	found, err := r.find(ctx, q, from)
	if err != nil || len(found.Listed) == 0 {
		return found, nil, err
	}
	isHidden := func(r *jobrecord.Record) bool { return !isServed(ctx, r) }
	if r.indexed == nil {
		records, err := r.queries.store.load(ctx, keysOf(found.Listed))
		return found, slices.DeleteFunc(records, isHidden), err
	}
	records, err := r.queries.store.loadListed(ctx, found.Listed)
	filter := filterOf(&q)
	return found, slices.DeleteFunc(records, func(r *jobrecord.Record) bool { return isHidden(r) || !filter.Covers(r.Index()) }), err
}

func (r *reader) find(ctx context.Context, q tracking.Query, from int64) (found recordstore.Candidates, err error) {
	wanted := recordstore.Range{Filter: filterOf(&q), Ascending: q.Ascending, From: from, Offset: q.Offset, Limit: q.Limit}
	if isSearch(&q) && r.queries.store.Database() != nil {
		return r.queries.store.Database().Search(ctx, wanted, recordstore.Match{
			Where: r.where, Text: q.Text, Priority: q.Priority, HasError: q.Cause != "",
			TypePattern: q.TypePattern, Since: q.Since, Until: q.Until,
		})
	}
	if r.indexed != nil {
		found.Listed, err = r.queries.store.FieldIndexes().Find(ctx, r.indexed.Name, termOf(r.indexed.Key()), wanted)
	}
	if errors.Is(err, recordstore.ErrNotCovered) { // A new build has begun.
		r.indexed = nil
	}
	if r.indexed == nil {
		found.Listed, err = r.queries.scanServed(ctx, wanted)
	}
	found.More = len(found.Listed) == q.Limit
	if found.More {
		found.Last = found.Listed[q.Limit-1].Seq
	}
	return found, err
}
