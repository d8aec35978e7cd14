package tracking

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/wait"
)

// recordingGrace is how long a change waits for an unknown job, which may still be in the
// write buffer of another host.
const recordingGrace = 8 * writeDelay

// change edits one visible record and waits for the store. If fn fails, nothing changes.
func (t *Tracker) change(ctx context.Context, id string, fn func(e *edit, now time.Time) error) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	for deadline := time.Now().Add(recordingGrace); ; {
		var stored marker
		refused := notFound(id)
		err := t.store.modify(ctx, []string{id}, func(e *edit) {
			now := time.Now()
			if !e.visible() {
				refused = notFound(id)
			} else if refused = fn(e, now); refused == nil {
				t.options.touch(e, now)
				stored = e.marker
			}
		})
		switch {
		case err != nil:
			return storeError(err)
		case refused == nil:
			t.applyMarkers(map[string]marker{id: stored})
			return nil
		case !errors.Is(refused, ErrNotFound) || time.Now().After(deadline) || !wait.Sleep(ctx, writeDelay):
			return refused
		}
	}
}

// Cancel stops a job. A waiting job is discarded at once, and workers drop it when the
// broker delivers it. A running handler's context is cancelled with core.ErrCancelled; if
// the handler returns nil anyway, the job completes. Cancelling twice is not an error, but
// cancelling a job that finished otherwise is ErrWrongState.
func (t *Tracker) Cancel(ctx context.Context, id string) error {
	return t.change(ctx, id, func(e *edit, now time.Time) error {
		if e.State.Finished() && e.Reason != core.ReasonCancelled {
			return wrongState(&e.record)
		}
		return t.cancel(e, now)
	})
}

func (t *Tracker) cancel(e *edit, now time.Time) error {
	if err := e.checkUnlocked(now); err != nil || e.State.Finished() {
		return err
	}
	e.Cancelled = true
	t.options.cancelRevision(e, e.revision, e.RunAt, now)
	if e.State != StateActive {
		e.conclude(core.OutcomeDiscarded, core.ReasonCancelled, core.ErrCancelled.Error(), now)
	}
	return nil
}

// Remove cancels a job if it is unfinished, and deletes its record and log. It does not
// delete a dead letter.
func (t *Tracker) Remove(ctx context.Context, id string) error {
	return t.change(ctx, id, func(e *edit, now time.Time) error {
		if err := t.cancel(e, now); err != nil {
			return err
		}
		e.remove(now)
		return nil
	})
}

// Purged removes the records of jobs whose dead letters were deleted.
func (t *Tracker) Purged(ctx context.Context, jobs []*core.Job) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	revisions := make(map[string]int64, len(jobs))
	for _, job := range jobs {
		revisions[job.ID] = max(revisions[job.ID], revisionOf(job))
	}
	now := time.Now()
	return storeError(t.store.modify(ctx, slices.Collect(maps.Keys(revisions)), func(e *edit) {
		if e.visible() && e.State != StateComplete && e.revision <= revisions[e.ID] {
			e.remove(now)
			t.options.touch(e, now)
		}
	}))
}
