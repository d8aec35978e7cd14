package track

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// recordingGrace is how long a change waits for an unknown job. A foreign job that has just
// started is still in the write buffer of its worker.
const recordingGrace = 8 * writeDelay

// target says which records a change can mean if several processes have the id.
type target bool

const (
	anyRecord        target = false
	unfinishedRecord target = true
)

// modifyAndApply is entryStore.modify for a change of markers, which the runs of this program then get at once.
func (t *Tracker) modifyAndApply(ctx context.Context, ids []string, fn func(n *jobrecord.Entry, now time.Time)) error {
	markers := map[string]*jobrecord.Marker{}
	err := t.store.modify(ctx, ids, func(n *jobrecord.Entry) {
		fn(n, time.Now())
		markers[n.ID] = n.Marker()
	})
	if err == nil {
		t.applyMarkers(markers, t.heldRuns())
	}
	return storeError(err)
}

// change edits one visible record, waits for the store and returns the result. If fn fails,
// nothing changes.
func (t *Tracker) change(ctx context.Context, id string, which target, fn func(e *jobrecord.Edit, now time.Time) error) (*jobrecord.Edit, error) {
	if err := t.Flush(ctx); err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(recordingGrace); ; {
		var e *jobrecord.Edit
		refused := notFound(id)
		err := t.modifyAndApply(ctx, []string{id}, func(n *jobrecord.Entry, now time.Time) {
			records := servedIn(ctx, n, t.scope)
			if which == unfinishedRecord && slices.ContainsFunc(records, (*jobrecord.Edit).Unfinished) {
				records = slices.DeleteFunc(records, func(e *jobrecord.Edit) bool { return !e.Unfinished() })
			}
			e, refused = onlyRecord(n, records)
			if refused == nil {
				t.aim(n, e, t.scope)
				refused = fn(e, now)
			}
			if refused == nil {
				t.rules.Touch(e, now)
				e = new(*e)
			}
		})
		switch {
		case err != nil:
			return nil, err
		case refused == nil:
			return e, nil
		case !errors.Is(refused, tracking.ErrNotFound) || time.Now().After(deadline) || !wait.Sleep(ctx, writeDelay):
			return nil, refused
		}
	}
}

// Cancel stops the unfinished publishes of a job id, and frees their unique keys. A waiting job
// is discarded at once, and workers drop it when the broker delivers it. A running handler's
// context is cancelled with jobrun.ErrCancelled; if the handler returns nil anyway, the job
// completes. Cancelling twice is not an error, but cancelling a job that finished otherwise is
// ErrWrongState.
func (t *Tracker) Cancel(ctx context.Context, id string) error {
	return t.forEachSubscriber(ctx, id, (*Tracker).cancelOne)
}

func (t *Tracker) cancelOne(ctx context.Context, id string) error {
	e, err := t.change(ctx, id, unfinishedRecord, func(e *jobrecord.Edit, now time.Time) error {
		if !e.Unfinished() && e.Reason != jobrun.ReasonCancelled {
			return finishedError{wrongState(&e.Record)}
		}
		// A repeat frees the keys of a discarded job, but cannot tell whether its notice was sent.
		if t.wantsNotices(e.Process) {
			return t.beginCancel(e, now)
		}
		return t.cancel(e, now)
	})
	if err != nil {
		return err
	}
	return t.finishCancel(ctx, []*jobrecord.Edit{e}, []error{nil})
}

func (t *Tracker) cancel(e *jobrecord.Edit, now time.Time) error {
	err := t.beginCancel(e, now)
	if err == nil {
		e.MarkCancelled(now)
	}
	return err
}

// beginCancel keeps a job from starting, and leaves its state to finishCancel. So after an interruption, the filter
// that has selected the job finds it again.
func (t *Tracker) beginCancel(e *jobrecord.Edit, now time.Time) error {
	if err := checkUnlocked(e, now); err != nil || !e.Unfinished() {
		return err
	}
	e.ReopenIfLost()
	t.rules.CancelPublishes(e, now)
	e.Cancelled = e.Cancelled || !e.State.Finished()
	return nil
}

// finishCancel frees what cancelled jobs hold, and then discards those that still look waiting. edits are copies of
// their records, or nil. It stores the error of each job in errs, and returns one.
func (t *Tracker) finishCancel(ctx context.Context, edits []*jobrecord.Edit, errs []error) error {
	waiting := map[int]Ref{}
	for i, e := range edits {
		if e != nil && e.Withdrawn && !e.State.Finished() {
			waiting[i] = refOf(&e.Record, false)
			e.MarkCancelled(time.Now())
		}
	}
	releaseErr := t.release(ctx, edits, errs)
	var released []Ref
	for i, err := range errs {
		ref, isWaiting := waiting[i]
		if isWaiting && err == nil {
			released = append(released, ref)
		}
	}
	// A job that has been removed or published again meanwhile needs nothing more.
	_, _, err := t.changeAll(ctx, released, func(e *jobrecord.Edit, _ Ref, now time.Time) error {
		e.MarkCancelled(now)
		return nil
	})
	return cmp.Or(releaseErr, err)
}

// Withdraw cancels jobs for the feature that has published them, and tells no other
// feature. It cancels the publish that each envelope identifies, and those of its id that were made
// before a time. A later publish of the id runs. Unknown jobs are skipped.
func (t *Tracker) Withdraw(ctx context.Context, jobs []*core.Job, before time.Time) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	identities := make(map[string]jobrecord.Identity, len(jobs))
	for _, job := range jobs {
		identities[job.ID], _ = jobrecord.IdentityOf(job)
	}
	return t.modifyAndApply(ctx, slices.Collect(maps.Keys(identities)), func(n *jobrecord.Entry, now time.Time) {
		named := identities[n.ID]
		for _, e := range n.Records {
			for i := range e.Publishes {
				p := &e.Publishes[i]
				if !p.CanStart() || (!p.Matches(&named) && p.Revision >= before.UnixMicro()) {
					continue
				}
				t.rules.CancelPublish(e, p, now)
				if p.Current {
					e.MarkCancelled(now)
				}
				t.rules.Touch(e, now)
			}
		}
	})
}

// Remove cancels a job if it is unfinished, and deletes its record and log. It does not
// delete a dead letter or any other copy; see BeginRemoval.
func (t *Tracker) Remove(ctx context.Context, id string) error {
	return t.forEachSubscriber(ctx, id, (*Tracker).removeOne)
}

func (t *Tracker) removeOne(ctx context.Context, id string) error {
	// The record stays until its unique keys are free, so that a failed call can be repeated.
	for freed := false; ; freed = true {
		e, err := t.change(ctx, id, anyRecord, func(e *jobrecord.Edit, now time.Time) error {
			err := t.cancel(e, now)
			if err == nil && (freed || !t.needsRelease(e)) {
				e.Remove(now)
			}
			return err
		})
		if err != nil {
			return err
		}
		err = t.release(ctx, []*jobrecord.Edit{e}, []error{nil})
		if err != nil || e.Removed {
			return err
		}
	}
}

// Purged removes the records of jobs whose dead letters were deleted.
func (t *Tracker) Purged(ctx context.Context, jobs []*core.Job) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	byID := make(map[string][]*core.Job, len(jobs))
	ids := recordstore.IDSet{}
	for _, job := range jobs {
		byID[job.ID] = append(byID[job.ID], job)
		ids[job.ID] = true
	}
	err := t.eraseErrors(ctx, ids)
	if err != nil {
		return err
	}
	now := time.Now()
	return storeError(t.store.modify(ctx, slices.Collect(maps.Keys(byID)), func(n *jobrecord.Entry) {
		for _, e := range servedIn(ctx, n, t.scope) {
			if e.State != jobrecord.StateComplete && slices.ContainsFunc(byID[n.ID], resolvedOf(&e.Record).Describes) {
				e.Erase(now)
				t.rules.Touch(e, now)
			}
		}
	}))
}

// onlyRecord returns the record that a request means. One process has several only after a move, or for CloudEvents.
func onlyRecord(n *jobrecord.Entry, records []*jobrecord.Edit) (*jobrecord.Edit, error) {
	var processes []string
	for _, e := range records {
		processes = append(processes, e.Process)
	}
	processes = distinct(processes)
	switch len(processes) {
	case 0:
		return nil, notFound(n.ID)
	case 1:
		return newest(records), nil
	}
	err := fmt.Errorf("%w: job %q is in %s; name the process", tracking.ErrAmbiguous, n.ID, strings.Join(processes, " and "))
	if areOfOneEvent(records) {
		return nil, subscribersError{err, processes}
	}
	return nil, err
}
