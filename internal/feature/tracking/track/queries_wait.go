package track

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// unknownJobGrace is how long Wait gives a job to appear in the store.
const unknownJobGrace = 3 * time.Second

// Wait blocks until a job has finished and returns it. For a dead or discarded job it also
// returns ErrFailed, and for a lost one ErrOutcomeUnknown too. It waits through store outages, so give ctx a deadline.
func (qs *Queries) Wait(ctx context.Context, id string) (tracking.Job, error) {
	qs.flushForRead(ctx) // an earlier publish's outcome must not end the wait
	since, key := time.Now(), ""
	pauses := backoff.Policy{First: 10 * time.Millisecond, Limit: watchInterval}
	for polls := 1; ; polls++ {
		// Both are noted before the read, which may outlast an outage.
		asked, buffering := time.Now(), qs.health.writes.Down()
		r, err := qs.awaited(ctx, id, &key)
		switch {
		case qs.closed.Err() != nil:
			return tracking.Job{}, fmt.Errorf("wait for job %q: the tracker is closed", id)
		case errors.Is(err, codec.ErrUnreadable), errors.Is(err, tracking.ErrAmbiguous):
			return tracking.Job{}, err
		case err != nil || (r.State == "" && (buffering || qs.health.writes.Down())):
			since = time.Now()
		case r.State.Finished():
			return jobOf(r), failureOf(id, r)
		case r.Removed || (r.State == "" && asked.Sub(since) > unknownJobGrace):
			return tracking.Job{}, notFound(id)
		}
		var goesOn bool
		if pause := pauses.Step(polls); pause < watchInterval || key == "" {
			goesOn = wait.Sleep(ctx, pause)
		} else {
			goesOn = qs.longWaits.sleep(ctx, id, key)
		}
		if !goesOn {
			return tracking.Job{}, fmt.Errorf("wait for job %q: %w", id, errors.Join(context.Cause(ctx), err))
		}
	}
}

// failureOf returns the error of Wait for a finished job.
func failureOf(id string, r *jobrecord.Record) error {
	switch {
	case r.State == jobrecord.StateComplete:
		return nil
	case r.Reason == jobrecord.ReasonLost:
		return fmt.Errorf("%w: %q is lost, and %w: %s", tracking.ErrFailed, id, tracking.ErrOutcomeUnknown, r.Error)
	}
	return fmt.Errorf("%w: %q is %s: %s", tracking.ErrFailed, id, r.State, cmp.Or(r.Error, r.Reason))
}

// EachFinished reads many jobs at once, and passes on the results of Wait for those that have one finished record.
func (qs *Queries) EachFinished(ctx context.Context, ids []string, visit func(tracking.Job, error)) error {
	if err := qs.recorder.Flush(ctx); err != nil { // an earlier publish's outcome must not count
		return err
	}
	w := &selector{queries: qs, query: tracking.Query{Process: qs.scope}}
	for part := range slices.Chunk(distinct(ids), loadBatch(&qs.options)) {
		keys, _, err := w.keysOf(ctx, part)
		if err != nil {
			return err
		}
		records, err := qs.store.loadKeys(ctx, keys)
		if err != nil {
			return err
		}
		for _, r := range records {
			if r.State.Finished() {
				visit(jobOf(r), failureOf(r.ID, r))
			}
		}
	}
	return nil
}

// awaited returns the record that Wait follows, which is empty while there is none. The first
// one found sets key, so that a later job of another process cannot take its place.
func (qs *Queries) awaited(ctx context.Context, id string, key *string) (*jobrecord.Record, error) {
	n, err := qs.store.read(ctx, id)
	if err != nil {
		return nil, storeError(err)
	}
	// The first record of an event may turn out to be that of another subscriber.
	if followed := n.At(*key); followed != nil && followed.IsCopy {
		*key = ""
	}
	records := slices.DeleteFunc(slices.Clone(n.Records), func(e *jobrecord.Edit) bool {
		if *key != "" {
			return e.Key() != *key
		}
		isOutOfScope := qs.scope != "" && !e.BelongsTo(qs.scope)
		return e.Process == "" || isOutOfScope || !isServed(ctx, &e.Record)
	})
	if len(records) == 0 && qs.scope != "" && slices.ContainsFunc(n.Records, func(e *jobrecord.Edit) bool { return isOnItsWay(qs.host, n, e, qs.scope) }) {
		return &jobrecord.Record{Summary: jobrecord.Summary{State: jobrecord.StateInactive}}, nil
	}
	if len(records) == 0 {
		return &jobrecord.Record{}, nil
	}
	if len(records) > 1 && slices.ContainsFunc(records, (*jobrecord.Edit).Visible) {
		records = slices.DeleteFunc(records, func(e *jobrecord.Edit) bool { return e.Removed && !e.RemoveOnComplete })
	}
	if qs.scope == "" {
		records = jobrecord.WithoutCopies(records)
	}
	e, err := onlyRecord(n, records)
	if err != nil {
		return nil, err
	}
	*key = e.Key()
	if e.Visible() && e.State.Finished() {
		loaded, err := qs.store.loadKey(ctx, *key)
		if !errors.Is(err, tracking.ErrNotFound) {
			return loaded, err
		}
	}
	return &e.Record, nil
}
