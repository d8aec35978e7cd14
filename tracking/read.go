package tracking

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/wait"
)

// flushForRead lets a read see this tracker's own updates. If writes fail, the read still
// returns what is stored.
func (t *Tracker) flushForRead(ctx context.Context) {
	if !t.writes.down.Load() {
		_ = t.Flush(ctx) // logged, and retried in the background
	}
}

// loadRecord returns a record, which is empty for an unknown job.
func (t *Tracker) loadRecord(ctx context.Context, id string) (*record, error) {
	records, err := t.store.load(ctx, []string{id})
	if len(records) == 0 {
		return &record{}, storeError(err)
	}
	return records[0], nil
}

func (t *Tracker) loadVisible(ctx context.Context, id string) (*record, error) {
	t.flushForRead(ctx)
	r, err := t.loadRecord(ctx, id)
	if err == nil && !r.visible() {
		err = notFound(id)
	}
	return r, err
}

// Get returns a job, or ErrNotFound.
func (t *Tracker) Get(ctx context.Context, id string) (Job, error) {
	r, err := t.loadVisible(ctx, id)
	if err != nil {
		return Job{}, err
	}
	return r.job(), nil
}

// GetBySeq returns the job with a numeric id, or ErrNotFound.
func (t *Tracker) GetBySeq(ctx context.Context, seq int64) (Job, error) {
	entries, err := t.store.scan(ctx, Query{Ascending: true, Limit: 1}, seq-1)
	if err != nil {
		return Job{}, storeError(err)
	}
	if len(entries) == 0 || entries[0].seq != seq {
		return Job{}, notFound(strconv.FormatInt(seq, 10))
	}
	return t.Get(ctx, entries[0].id)
}

// Logs returns the last 1,000 lines of a job's log, oldest first.
func (t *Tracker) Logs(ctx context.Context, id string) ([]LogLine, error) {
	if _, err := t.loadVisible(ctx, id); err != nil {
		return nil, err
	}
	lines, err := t.store.logs(ctx, id)
	return lines, storeError(err)
}

// Counts returns the number of jobs in every state. An empty process or type matches all.
func (t *Tracker) Counts(ctx context.Context, process, jobType string) (map[State]int64, error) {
	t.flushForRead(ctx)
	found, err := t.store.counts(ctx, process, jobType)
	if err != nil {
		return nil, storeError(err)
	}
	counts := map[State]int64{}
	for _, state := range States() {
		counts[state] = found[state]
	}
	return counts, nil
}

// Types returns the types of the stored jobs, sorted.
func (t *Tracker) Types(ctx context.Context) ([]string, error) {
	t.flushForRead(ctx)
	types, err := t.store.types(ctx)
	slices.Sort(types)
	return slices.Compact(types), storeError(err)
}

// WorkTime returns the total run time of all attempts that the store has ever recorded.
func (t *Tracker) WorkTime(ctx context.Context) (time.Duration, error) {
	t.flushForRead(ctx)
	total, err := t.store.workTime(ctx)
	return total, storeError(err)
}

// unknownJobGrace is how long Wait gives a job to appear in the store.
const unknownJobGrace = 3 * time.Second

// Wait blocks until a job has finished and returns it. For a dead or discarded job it also
// returns ErrFailed. It waits through store outages, so give ctx a deadline.
func (t *Tracker) Wait(ctx context.Context, id string) (Job, error) {
	t.flushForRead(ctx) // an earlier revision's outcome must not end the wait
	since := time.Now()
	for pause := 10 * time.Millisecond; ; pause = min(pause*3/2, watchInterval) {
		r, err := t.loadRecord(ctx, id)
		switch {
		case t.running.Err() != nil:
			return Job{}, fmt.Errorf("wait for job %q: the tracker is closed", id)
		case errors.Is(err, errUnreadable):
			return Job{}, err
		case err != nil || r.State == "" && t.writes.down.Load():
			since = time.Now()
		case r.State == StateComplete:
			return r.job(), nil
		case r.State.Finished():
			return r.job(), fmt.Errorf("%w: %q is %s: %s", ErrFailed, id, r.State, cmp.Or(r.Error, r.Reason))
		case r.removed || r.State == "" && time.Since(since) > unknownJobGrace:
			return Job{}, notFound(id)
		}
		if !wait.Sleep(ctx, pause) {
			return Job{}, fmt.Errorf("wait for job %q: %w", id, errors.Join(context.Cause(ctx), err))
		}
	}
}
