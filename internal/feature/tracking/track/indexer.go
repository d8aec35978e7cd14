package track

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

const (
	indexInterval = time.Second
	// indexBudget is the part of an interval that a build or a pruning may take.
	indexBudget = indexInterval / 4
	// pruneInterval is the time between two samples of an index that had few orphans.
	pruneInterval = 30 * time.Second
	// indexTimeout bounds one round of maintenance.
	indexTimeout = 30 * time.Second
)

// indexer brings into the indexes of fields what their writers have not: earlier records, and the
// writes and deletions of programs that do not name the field. Several hosts may do so at once.
//
// A recordstore.Coverage says what an index lacks. Its Build is "" until a build starts. The build works down
// from the newest record, and has yet to reach the sequence numbers under Below. Missed names the writes that
// did not update the index. An orphan is an item of an index whose record is gone.
type indexer struct {
	store   entryStore
	options tracking.Options
	fields  []jobmatch.Field

	// Only maintain uses these.
	pruneAt time.Time
	outage  warn.Outage
}

// newIndexer returns nil unless the options name a field that the store needs help with. Otherwise all writes must go
// through the indexer's store.
func newIndexer(store recordstore.Backend, options tracking.Options) *indexer {
	fields, err := recordstore.IndexedFields(options.Index, options.OmitPayloads)
	if err != nil {
		options.Logger.Error("tracking.index_unavailable", "error", err.Error())
	}
	if len(fields) == 0 || store.Database() != nil { // A database maintains its own indexes.
		return nil
	}
	return &indexer{store: entryStore{newIndexingBackend(store, fields)}, options: options, fields: fields}
}

func (x *indexer) maintain(running context.Context) {
	ctx, cancel := context.WithTimeout(running, indexTimeout)
	defer cancel()
	prunes := !time.Now().Before(x.pruneAt)
	if prunes {
		x.pruneAt = time.Now().Add(pruneInterval)
	}
	for _, field := range x.fields {
		until := time.Now().Add(indexBudget / time.Duration(len(x.fields)))
		err := x.build(ctx, field, until)
		if err == nil && prunes {
			err = x.prune(ctx, field, until)
		}
		if err != nil && running.Err() == nil {
			x.outage.Failed(x.options.Logger).Warn("tracking.index_unavailable", "field", field.Name, "error", err.Error(), "detail", "filters on the field read every record")
		}
	}
}

// catchUp indexes the missed writes. If it succeeds, the index has every write from before the call,
// apart from those that its build has yet to reach.
func (x *indexer) catchUp(ctx context.Context, field jobmatch.Field) (recordstore.Coverage, error) {
	c, err := x.store.FieldIndexes().Coverage(ctx, field.Name)
	switch {
	case err != nil:
		return c, err
	case c.Build == "": // There is no index.
		return c, recordstore.ErrNotCovered
	case c.Missed == "": // No write was missed.
		return c, nil
	}
	ids, err := x.store.FieldIndexes().Missed(ctx, c)
	if err != nil {
		return c, err
	}
	for part := range slices.Chunk(distinct(ids), loadBatch(&x.options)) {
		var keys []string
		// modify only reads here, to find the record keys of each job id. Nothing changes, so each id comes once.
		err := x.store.modify(ctx, part, func(n *jobrecord.Entry) {
			for _, e := range n.VisibleIn("") {
				keys = append(keys, e.Key())
			}
		})
		if err == nil {
			err = x.index(ctx, field, keys)
		}
		if err != nil {
			return c, err
		}
	}
	return c, x.store.FieldIndexes().ClearMissed(ctx, field.Name, c)
}

// build starts an index that is absent or has lost track of writes, and then indexes the stored
// records from the newest down, until a time.
func (x *indexer) build(ctx context.Context, field jobmatch.Field, until time.Time) error {
	c, err := x.catchUp(ctx, field)
	if errors.Is(err, recordstore.ErrNotCovered) {
		if c.Build != "" {
			x.outage.Failed(x.options.Logger).Warn("tracking.index_rebuilding", "field", field.Name, "fix", "give all publishers and workers this release and the same tracking.index")
		}
		err = x.store.FieldIndexes().StartBuild(ctx, field.Name)
		if err == nil {
			c, err = x.catchUp(ctx, field)
		}
	}
	for more := true; err == nil && more && c.Below > 0; {
		more, err = x.buildStep(ctx, field, &c)
		more = more && time.Now().Before(until)
	}
	return err
}

// buildStep indexes one batch. It reports false if another host was faster.
func (x *indexer) buildStep(ctx context.Context, field jobmatch.Field, c *recordstore.Coverage) (bool, error) {
	limit := loadBatch(&x.options)
	entries, err := x.store.scan(ctx, tracking.Query{Limit: limit}, c.Below)
	if err == nil {
		err = x.index(ctx, field, keysOf(entries))
	}
	if err != nil {
		return false, err
	}
	var below int64 // A short batch is the last, and leaves 0: the index is built.
	if len(entries) == limit {
		below = entries[limit-1].Seq
	}
	advanced, err := x.store.FieldIndexes().AdvanceBuild(ctx, field.Name, *c, below)
	isFirstBatch := c.Below == recordstore.MaxSeq // A build of a single batch is not logged.
	if advanced && below == 0 && !isFirstBatch {
		x.options.Logger.Info("tracking.index_built", "field", field.Name)
	}
	c.Below = below
	return advanced, err
}

// index lists some records. One that changes meanwhile is left to its writer, or counts as missed.
func (x *indexer) index(ctx context.Context, field jobmatch.Field, keys []string) error {
	records, err := x.store.loadKeys(ctx, keys)
	if err != nil {
		return err
	}
	postings := make([]recordstore.Posting, 0, len(records))
	for key, r := range records {
		terms := termsIn([]jobmatch.Field{field}, r.Envelope, recordstore.OmittedIn(r))
		postings = append(postings, recordstore.Posting{Listed: recordstore.Listed{Key: key, Seq: r.Seq}, Envelope: r.Envelope, Term: terms[0]})
	}
	return x.store.FieldIndexes().SetTerms(ctx, field.Name, postings)
}

// prune takes random samples of an index and removes their orphans. It stops after a sample with less than
// 10% orphans. If the time ends first, the next round goes on.
func (x *indexer) prune(ctx context.Context, field jobmatch.Field, until time.Time) error {
	for {
		sample, err := x.store.FieldIndexes().Sample(ctx, field.Name, loadBatch(&x.options))
		if err != nil {
			return err
		}
		records, err := x.store.loadListed(ctx, sample)
		if err != nil || len(records) == len(sample) {
			return err
		}
		size := len(sample)
		orphans := slices.DeleteFunc(sample, func(entry recordstore.Listed) bool {
			return slices.ContainsFunc(records, func(r *jobrecord.Record) bool { return r.Seq == entry.Seq })
		})
		if err := x.store.FieldIndexes().Unlist(ctx, field.Name, orphans); err != nil || len(orphans) < size/10 {
			return err
		}
		if time.Now().After(until) {
			x.pruneAt = time.Time{}
			return nil
		}
	}
}
