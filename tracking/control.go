package tracking

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/state/duplicate"
	"github.com/goconsumer/consumer/tracking/internal/storage"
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

// change edits one visible record, waits for the store and returns the result. If fn fails,
// nothing changes.
func (t *Tracker) change(ctx context.Context, id string, which target, fn func(e *edit, now time.Time) error) (*edit, error) {
	if err := t.Flush(ctx); err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(recordingGrace); ; {
		var e *edit
		var stored *marker
		refused := notFound(id)
		err := t.store.modify(ctx, []string{id}, func(n *entry) {
			now, records := time.Now(), n.visibleIn(t.scope)
			if which == unfinishedRecord && slices.ContainsFunc(records, (*edit).unfinished) {
				records = slices.DeleteFunc(records, func(e *edit) bool { return !e.unfinished() })
			}
			e, refused = n.only(records)
			if refused == nil {
				t.aim(n, e, t.scope)
				refused = fn(e, now)
			}
			if refused == nil {
				t.options.touch(e, now)
				e, stored = new(*e), n.marker()
			}
		})
		switch {
		case err != nil:
			return nil, storeError(err)
		case refused == nil:
			t.applyMarkers(map[string]*marker{id: stored}, t.heldRuns())
			return e, nil
		case !errors.Is(refused, ErrNotFound) || time.Now().After(deadline) || !wait.Sleep(ctx, writeDelay):
			return nil, refused
		}
	}
}

func (e *edit) unfinished() bool {
	return !e.State.Finished() || e.reach.isAwaited || slices.ContainsFunc(e.publishes, publish.live)
}

// Cancel stops the unfinished publishes of a job id, and frees their unique keys. A waiting job
// is discarded at once, and workers drop it when the broker delivers it. A running handler's
// context is cancelled with core.ErrCancelled; if the handler returns nil anyway, the job
// completes. Cancelling twice is not an error, but cancelling a job that finished otherwise is
// ErrWrongState.
func (t *Tracker) Cancel(ctx context.Context, id string) error {
	return t.forEachSubscriber(ctx, id, (*Tracker).cancelOne)
}

func (t *Tracker) cancelOne(ctx context.Context, id string) error {
	e, err := t.change(ctx, id, unfinishedRecord, func(e *edit, now time.Time) error {
		if !e.unfinished() && e.Reason != core.ReasonCancelled {
			return finishedError{wrongState(&e.record)}
		}
		// A repeat frees the keys of a discarded job, but cannot tell whether its notice was sent.
		if t.notifier != nil && t.notifier.Wants(e.Process) {
			return t.beginCancel(e, now)
		}
		return t.cancel(e, now)
	})
	if err != nil {
		return err
	}
	errs := []error{nil}
	return t.finishCancel(ctx, []*edit{e}, errs)
}

func (t *Tracker) cancel(e *edit, now time.Time) error {
	err := t.beginCancel(e, now)
	if err == nil {
		e.markCancelled(now)
	}
	return err
}

// beginCancel keeps a job from starting, and leaves its state to finishCancel. So after an interruption, the filter
// that has selected the job finds it again.
func (t *Tracker) beginCancel(e *edit, now time.Time) error {
	if err := e.checkUnlocked(now); err != nil || !e.unfinished() {
		return err
	}
	e.reopenIfLost()
	t.cancelPublishes(e, now)
	e.Cancelled = e.Cancelled || !e.State.Finished()
	return nil
}

// finishCancel frees what cancelled jobs hold, and then discards those that still look waiting. edits are copies of
// their records, or nil. It stores the error of each job in errs, and returns one.
func (t *Tracker) finishCancel(ctx context.Context, edits []*edit, errs []error) error {
	waiting := map[int]Ref{}
	for i, e := range edits {
		if e != nil && e.withdrawn && !e.State.Finished() {
			waiting[i] = refOf(&e.record, false)
			e.markCancelled(time.Now())
		}
	}
	t.announceCancelled(ctx, edits...)
	releaseErr := t.freeAllKeys(ctx, edits, errs)
	var released []Ref
	for i, err := range errs {
		ref, isWaiting := waiting[i]
		if isWaiting && err == nil {
			released = append(released, ref)
		}
	}
	// A job that has been removed or published again meanwhile needs nothing more.
	_, _, err := t.changeAll(ctx, released, func(e *edit, _ Ref, now time.Time) error {
		e.markCancelled(now)
		return nil
	})
	return cmp.Or(releaseErr, err)
}

func (t *Tracker) cancelPublishes(e *edit, now time.Time) {
	e.floor = max(e.floor, e.forgottenBelow)
	t.options.cancelForAll(e, now)
	for i := range e.publishes {
		if p := &e.publishes[i]; p.live() {
			t.options.cancelPublish(e, p, now)
		}
	}
	e.withdrawn = !e.State.Finished() && e.State != StateActive
}

// markCancelled discards a waiting job. A running one is left to its worker.
func (e *edit) markCancelled(now time.Time) {
	if e.State.Finished() {
		return
	}
	e.Cancelled = true
	if e.State != StateActive {
		e.conclude(core.OutcomeDiscarded, core.ReasonCancelled, core.ErrCancelled.Error(), now)
	}
}

// Withdraw cancels jobs for the feature that has published them, and does not call the function of
// OnCancel. It cancels the publish that each envelope identifies, and those of its id that were made
// before a time. A later publish of the id runs. Unknown jobs are skipped.
func (t *Tracker) Withdraw(ctx context.Context, jobs []*core.Job, before time.Time) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	identities := make(map[string]identity, len(jobs))
	for _, job := range jobs {
		identities[job.ID], _ = identityOf(job)
	}
	now, markers := time.Now(), map[string]*marker{}
	err := t.store.modify(ctx, slices.Collect(maps.Keys(identities)), func(n *entry) {
		named := identities[n.id]
		for _, e := range n.records {
			for i := range e.publishes {
				p := &e.publishes[i]
				if !p.live() || (!p.matches(&named) && p.revision >= before.UnixMicro()) {
					continue
				}
				t.options.cancelPublish(e, p, now)
				if p.current {
					e.markCancelled(now)
				}
				t.options.touch(e, now)
			}
		}
		markers[n.id] = n.marker()
	})
	if err == nil {
		t.applyMarkers(markers, t.heldRuns())
	}
	return storeError(err)
}

// Remove cancels a job if it is unfinished, and deletes its record and log. It does not
// delete a dead letter or any other copy; see BeginRemoval.
func (t *Tracker) Remove(ctx context.Context, id string) error {
	return t.forEachSubscriber(ctx, id, (*Tracker).removeOne)
}

func (t *Tracker) removeOne(ctx context.Context, id string) error {
	// The record stays until its unique keys are free, so that a failed call can be repeated.
	for freed := false; ; freed = true {
		e, err := t.change(ctx, id, anyRecord, func(e *edit, now time.Time) error {
			err := t.cancel(e, now)
			if err == nil && (freed || !t.needsRelease(e)) {
				e.remove(now)
			}
			return err
		})
		if err != nil {
			return err
		}
		t.announceCancelled(ctx, e)
		if e.removed {
			return nil
		}
		if err := t.release(ctx, e); err != nil {
			return err
		}
	}
}

// FreeUniqueKeysWith sets the function that frees the unique key of a cancelled job. Workers,
// clients and the command line set it themselves, before they use the tracker.
func (t *Tracker) FreeUniqueKeysWith(free func(ctx context.Context, process, key, jobID string) error) {
	t.freeUnique = free
}

// OnCancel sets a function that learns of the waiting jobs that this tracker cancels, before their
// workers do. Workers, clients and the command line set it themselves, before they use the tracker.
func (t *Tracker) OnCancel(notify func(ctx context.Context, jobIDs []string)) { t.onCancel = notify }

func (t *Tracker) announceCancelled(ctx context.Context, edits ...*edit) {
	var ids []string
	for _, e := range edits {
		if e != nil && e.Cancelled && e.State == StateDiscarded {
			ids = append(ids, e.ID)
		}
	}
	if len(ids) > 0 && t.onCancel != nil {
		t.onCancel(ctx, ids)
	}
}

// mayOwnKey reports whether p is cancelled and may still hold a unique key.
func (e *edit) mayOwnKey(p publish) bool {
	if p.tag == unknownTag {
		// The base layout stores neither the key nor the flag.
		return p.cancelled || (p.current && e.Reason == core.ReasonCancelled)
	}
	return p.cancelled && p.uniqueKey != ""
}

func (t *Tracker) needsRelease(e *edit) bool {
	return t.owesNotice(e) || slices.ContainsFunc(e.publishes, e.mayOwnKey)
}

// release frees what a cancelled job holds: its unique keys, and whatever its handler keeps for it.
func (t *Tracker) release(ctx context.Context, e *edit) error {
	return errors.Join(t.sendNotice(ctx, e), t.freeKeys(ctx, e))
}

func (t *Tracker) freeKeys(ctx context.Context, e *edit) (err error) {
	for _, p := range e.publishes {
		if !e.mayOwnKey(p) {
			continue
		}
		if p.current && p.tag == unknownTag {
			var job *core.Job
			job, err = t.storedJob(ctx, &e.record)
			if err == nil {
				p.uniqueKey = duplicate.UniqueKey(job)
				p.uniqueIn = e.Process
			}
		}
		if err == nil {
			err = t.freeKey(ctx, p.uniqueIn, p.uniqueKey, e.ID)
		}
		if err != nil {
			return fmt.Errorf("job %q is cancelled, but repeat this to free its unique key: %w", e.ID, err)
		}
	}
	return nil
}

func (t *Tracker) freeKey(ctx context.Context, process, key, id string) error {
	if key == "" || t.freeUnique == nil {
		return nil
	}
	return t.freeUnique(ctx, process, key, id)
}

// Purged removes the records of jobs whose dead letters were deleted.
func (t *Tracker) Purged(ctx context.Context, jobs []*core.Job) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	byID := make(map[string][]*core.Job, len(jobs))
	ids := storage.IDSet{}
	for _, job := range jobs {
		byID[job.ID] = append(byID[job.ID], job)
		ids[job.ID] = true
	}
	err := t.eraseErrors(ctx, ids)
	if err != nil {
		return err
	}
	now := time.Now()
	return storeError(t.store.modify(ctx, slices.Collect(maps.Keys(byID)), func(n *entry) {
		for _, e := range n.visibleIn(t.scope) {
			if e.State != StateComplete && slices.ContainsFunc(byID[n.id], e.job().Describes) {
				e.erase(now)
				t.options.touch(e, now)
			}
		}
	}))
}
