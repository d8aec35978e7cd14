package track

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// changeAll is change for selected jobs. For each it returns a copy of the changed record, or an
// error. After a store error, every job has that error and may or may not have changed.
func (t *Tracker) changeAll(ctx context.Context, refs []Ref, fn func(*jobrecord.Edit, Ref, time.Time) error) ([]*jobrecord.Edit, []error, error) {
	return t.editAll(ctx, refs, func(e *jobrecord.Edit, ref Ref, now time.Time) error {
		err := fn(e, ref, now)
		if err == nil {
			t.rules.Touch(e, now)
		}
		return err
	})
}

// editAll is changeAll that stores only the records which fn marks as changed.
func (t *Tracker) editAll(ctx context.Context, refs []Ref, fn func(*jobrecord.Edit, Ref, time.Time) error) ([]*jobrecord.Edit, []error, error) {
	edits, errs, byID := make([]*jobrecord.Edit, len(refs)), make([]error, len(refs)), map[string][]int{}
	for i, ref := range refs {
		errs[i], byID[ref.ID] = notFound(ref.ID), append(byID[ref.ID], i)
	}
	err := t.modifyAndApply(ctx, slices.Collect(maps.Keys(byID)), func(n *jobrecord.Entry, now time.Time) {
		for _, i := range byID[n.ID] {
			e := n.At(refs[i].key)
			edits[i], errs[i] = nil, refs[i].check(e)
			if errs[i] == nil {
				t.aim(n, e, refs[i].named())
				errs[i] = fn(e, refs[i], now)
			}
			if errs[i] == nil {
				edits[i] = &jobrecord.Edit{Record: e.Record, Withdrawn: e.Withdrawn}
			}
		}
	})
	if err != nil {
		return nil, slices.Repeat([]error{err}, len(refs)), err
	}
	return edits, errs, nil
}

// check returns why e, which may be nil, differs from the job that was selected.
func (r Ref) check(e *jobrecord.Edit) error {
	switch {
	case e == nil || !e.Visible():
		return notFound(r.ID)
	case !r.anyPublish && r.isSupersededIn(e):
		return publishedAgain(r.ID)
	case r.byState && tracking.State(e.State) != r.State:
		return wrongState(&e.Record)
	}
	return nil
}

func (r Ref) isSupersededIn(e *jobrecord.Edit) bool {
	return e.Current() != nil && !e.Current().Matches(&r.identity)
}

// CancelAll is Cancel for a batch of selected jobs. It returns one error per job, and the error of
// a store.
func (t *Tracker) CancelAll(ctx context.Context, refs []Ref) ([]error, error) {
	edits, errs, err := t.changeAll(ctx, refs, func(e *jobrecord.Edit, _ Ref, now time.Time) error {
		if !e.Unfinished() {
			return wrongState(&e.Record)
		}
		return t.beginCancel(e, now)
	})
	if err != nil {
		return errs, err
	}
	return errs, t.finishCancel(ctx, edits, errs)
}

// RemoveAll is Remove for a batch of selected jobs, with the results of CancelAll. It refuses a job
// that has become a dead letter since, because the caller has not deleted that.
func (t *Tracker) RemoveAll(ctx context.Context, refs []Ref) ([]error, error) {
	edits, errs, err := t.changeAll(ctx, refs, func(e *jobrecord.Edit, ref Ref, now time.Time) error {
		if e.State == jobrecord.StateDead && ref.State != tracking.StateDead {
			return wrongState(&e.Record)
		}
		err := t.cancel(e, now)
		if err == nil && !t.needsRelease(e) {
			e.Remove(now)
		}
		return err
	})
	if err != nil {
		return errs, err
	}
	// The other records stay until their unique keys are free, so that a failed call can be repeated.
	keysErr := t.release(ctx, edits, errs)
	var freed []Ref
	var positions []int
	for i, e := range edits {
		if errs[i] == nil && !e.Removed {
			freed, positions = append(freed, refOf(&e.Record, false)), append(positions, i)
		}
	}
	_, later, err := t.changeAll(ctx, freed, func(e *jobrecord.Edit, _ Ref, now time.Time) error {
		e.Remove(now)
		return nil
	})
	for i, err := range later {
		errs[positions[i]] = err
	}
	return errs, cmp.Or(keysErr, err)
}

// AreCancelled reports which of the messages in a process's queue a worker would drop.
func (t *Tracker) AreCancelled(ctx context.Context, process string, jobs []*core.Job) ([]bool, error) {
	cancelled, ids := make([]bool, len(jobs)), make([]string, len(jobs))
	if len(jobs) == 0 {
		return cancelled, nil
	}
	for i, job := range jobs {
		ids[i] = job.ID
	}
	markers, err := t.store.markers(ctx, ids)
	for i, job := range jobs {
		cancelled[i], _ = markers[job.ID].Cancels(new(t.undelivered(process, job)))
	}
	return cancelled, storeError(err)
}

// undelivered is subjectOf for a message that no worker holds.
func (t *Tracker) undelivered(process string, job *core.Job) jobrecord.Subject {
	s := t.subjectOf(process, job)
	s.RunID = t.uniqueNow().UnixMicro()
	return s
}

// Emptied discards the records of messages that are deleted from a process's queue. It cancels
// nothing, so a copy that another consumer group receives still runs. Unknown jobs are skipped.
func (t *Tracker) Emptied(ctx context.Context, process string, jobs []*core.Job) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	byID := make(map[string][]*update, len(jobs))
	for _, job := range jobs {
		u := &update{Update: jobrecord.Update{Subject: t.undelivered(process, job), At: t.uniqueNow(), Reason: jobrecord.ReasonEmptied}}
		u.Attempt = jobrecord.Attempt{Outcome: core.OutcomeDiscarded, FinishedAt: u.At}
		byID[job.ID] = append(byID[job.ID], u)
	}
	now := time.Now()
	return storeError(t.store.modify(ctx, slices.Collect(maps.Keys(byID)), func(n *jobrecord.Entry) {
		for _, u := range byID[n.ID] {
			e, p := n.SeenBy(&u.Subject).Find(&u.Update)
			if p == nil {
				n.UnindexPrunedMessage(&u.Subject)
			} else if !p.Current || e.State != jobrecord.StateActive {
				// An active record of this publish is left alone, because a copy of the message is running.
				u.MaxAttempts = e.MaxAttempts
				t.rules.Apply(n, &u.Update, now)
			}
		}
	}))
}
