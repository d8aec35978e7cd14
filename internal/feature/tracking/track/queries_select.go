package track

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// A batch of selected jobs ends at either limit.
const (
	selectBatch      = 512
	selectBatchBytes = 2 << 20
)

// Select passes the selected jobs that are in one of states to visit, in bounded batches. Listed
// ids come in their order, and each that is not selected is passed to skip with the reason. Other
// jobs come oldest first, and skip gets those that cannot be compared with s.Where. No job comes
// twice, and none that was recorded after the call began. skip may be nil.
func (qs *Queries) Select(ctx context.Context, s tracking.Selection, states []tracking.State, visit func([]Ref) error, skip func(error)) error {
	q, err := QueryOf(s)
	if err == nil {
		err = qs.recorder.Flush(ctx)
	}
	if err != nil {
		return err
	}
	if skip == nil {
		skip = func(error) {}
	}
	where, _ := parseWhere(q.Where) // s.Query has checked it
	w := &selector{queries: qs, query: q, where: where, states: states, visit: visit}
	if s.IDs != nil {
		err = w.byID(ctx, s.IDs, skip)
	} else {
		err = w.byIndex(ctx, skip)
	}
	if err != nil {
		return err
	}
	return w.flush()
}

// selector is one call of Select.
type selector struct {
	queries *Queries
	query   tracking.Query
	where   conditions
	states  []tracking.State
	visit   func([]Ref) error
	batch   []Ref
	bytes   int
}

// byIndex follows the sequence numbers, which a job keeps when it moves to another index.
func (w *selector) byIndex(ctx context.Context, skip func(error)) error {
	newest, err := w.queries.store.scan(ctx, tracking.Query{Limit: 1}, lastSeq)
	if err != nil || len(newest) == 0 {
		return storeError(err)
	}
	q, source := w.query, w.queries.readerFor(ctx, w.where)
	q.Ascending = true
	q.Limit = loadBatch(&w.queries.options)
	for from := int64(0); from < newest[0].Seq && ctx.Err() == nil; {
		found, records, err := source.next(ctx, q, from)
		if err != nil {
			return storeError(err)
		}
		for _, r := range records {
			reason := w.check(r)
			if r.Seq > newest[0].Seq {
				continue
			}
			switch {
			case reason == nil:
				err = w.add(r)
			case errors.Is(reason, ErrUnchecked):
				skip(reason)
			}
			if err != nil {
				return err
			}
		}
		if !found.More {
			break
		}
		from = found.Last
	}
	return ctx.Err()
}

func (w *selector) byID(ctx context.Context, ids []string, skip func(error)) error {
	seen := make(map[string]bool, len(ids))
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) (repeated bool) {
		repeated, seen[id] = seen[id], true
		return repeated
	})
	for part := range slices.Chunk(ids, loadBatch(&w.queries.options)) {
		keys, refused, err := w.keysOf(ctx, part)
		if err != nil {
			return err
		}
		for _, reason := range refused {
			skip(reason)
		}
		records, err := w.queries.store.loadKeys(ctx, keys)
		for i := 0; i < len(keys) && err == nil; i++ {
			if r := records[keys[i]]; r == nil {
				skip(notFound(jobrecord.IDOf(keys[i])))
			} else if reason := w.check(r); reason != nil {
				skip(reason)
			} else {
				err = w.add(r)
			}
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// keysOf returns the record key of each id, and an error for each id that has none or several.
func (w *selector) keysOf(ctx context.Context, ids []string) (keys []string, refused []error, err error) {
	// Only a cancellation and a removal accept running jobs.
	coversSubscribers := slices.Contains(w.states, tracking.StateActive)
	err = w.queries.store.modify(ctx, ids, func(n *jobrecord.Entry) { // nothing changes, so each id comes once
		records := servedIn(ctx, n, w.query.Process)
		e, reason := onlyRecord(n, records)
		switch {
		case reason == nil:
			keys = append(keys, e.Key())
		case coversSubscribers && areOfOneEvent(records):
			for _, each := range records {
				keys = append(keys, each.Key())
			}
		default:
			refused = append(refused, reason)
		}
	})
	return keys, refused, storeError(err)
}

// ErrUnchecked is the reason for which Select skips a job that may or may not meet Selection.Where.
var ErrUnchecked = errors.New("cannot be compared with the filter, because its payload or meta is not stored")

// uncheckedError lets a caller compare the job's message instead.
type uncheckedError struct{ ref Ref }

func (e uncheckedError) Error() string { return fmt.Sprintf("job %q %s", e.ref.ID, ErrUnchecked) }
func (e uncheckedError) Unwrap() error { return ErrUnchecked }
func (e uncheckedError) Ref() Ref      { return e.ref }

// check returns why a record is not selected, or nil.
func (w *selector) check(r *jobrecord.Record) error {
	job := summaryOf(r)
	if w.query.Text != "" || w.where != nil {
		job = jobOf(r)
	}
	if r.BelongsTo(w.query.Process) && w.query.Process != "" {
		job.Process = w.query.Process
	}
	compared := w.where.judge(r, &job)
	switch {
	case !r.Visible():
		return notFound(r.ID)
	case compared == differs || !matchesQuery(&w.query, &job):
		return fmt.Errorf("job %q does not match the filter", r.ID)
	case !slices.Contains(w.states, tracking.State(r.State)):
		return wrongState(r)
	case compared == unchecked:
		return uncheckedError{refOf(r, w.query.State != "")}
	}
	return nil
}

// refTo takes a state and a cause to mean one subscriber, because those differ between the records of an event.
func (w *selector) refTo(r *jobrecord.Record) Ref {
	q := &w.query
	ref := refOf(r, q.State != "")
	ref.forAll = q.Process == "" && q.State == "" && q.Cause == ""
	if isSharedWith(w.queries.host, r, q.Process) {
		ref.Process = q.Process
	}
	return ref
}

func (w *selector) add(r *jobrecord.Record) error {
	w.batch = append(w.batch, w.refTo(r))
	w.bytes += sizeOf(r)
	if len(w.batch) < selectBatch && w.bytes < selectBatchBytes {
		return nil
	}
	return w.flush()
}

func (w *selector) flush() error {
	batch := w.batch
	w.batch = nil
	w.bytes = 0
	if len(batch) == 0 {
		return nil
	}
	return w.visit(batch)
}
