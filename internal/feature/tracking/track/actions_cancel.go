package track

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// Cancel stops the unfinished publishes of a job id, and frees their unique keys. A waiting job
// is discarded at once, and workers drop it when the broker delivers it. A running handler's
// context is cancelled with jobrun.ErrCancelled; if the handler returns nil anyway, the job
// completes. Cancelling twice is not an error, but cancelling a job that finished otherwise is
// ErrWrongState.
func (a *Actions) Cancel(ctx context.Context, id string) error {
	return a.forEachSubscriber(ctx, id, (*Actions).cancelOne)
}

// CancelAsOf is Cancel for a request that was made earlier. It covers the publishes with a revision below before, and
// those of the given jobs, which it first records. A job that has finished or is gone meanwhile is no error.
func (a *Actions) CancelAsOf(ctx context.Context, process, id string, before int64, unrecorded []core.Outgoing) error {
	identities := make([]jobrecord.Identity, len(unrecorded))
	for i, out := range unrecorded {
		a.recorder.Published(ctx, process, out)
		identities[i], _ = jobrecord.IdentityOf(out.Job)
	}
	view := a.In(process)
	view.spares = func(p *jobrecord.Publish) bool {
		return p.Revision >= before && !slices.ContainsFunc(identities, func(named jobrecord.Identity) bool { return p.Matches(&named) })
	}
	err := view.cancelOne(ctx, id)
	if _, isFinished := errors.AsType[finishedError](err); isFinished || errors.Is(err, tracking.ErrNotFound) {
		return nil
	}
	return err
}

func (a *Actions) cancelOne(ctx context.Context, id string) error {
	e, err := a.change(ctx, id, unfinishedRecord, func(e *jobrecord.Edit, now time.Time) error {
		if a.spares != nil && e.Current() != nil && a.spares(e.Current()) { // The record shows a later job, and keeps its state.
			for i := range e.Publishes {
				if p := &e.Publishes[i]; p.CanStart() && !a.spares(p) {
					a.rules.CancelPublish(e, p, now)
				}
			}
			return nil
		}
		if !e.Unfinished() && e.Reason != jobrun.ReasonCancelled {
			return finishedError{wrongState(&e.Record)}
		}
		// A repeat frees the keys of a discarded job, but cannot tell whether its notice was sent.
		err := a.beginCancel(e, now)
		if err == nil && !a.host.WantsNotices(e.Process) {
			e.MarkCancelled(now)
		}
		return err
	})
	if err != nil {
		return err
	}
	return a.finishCancel(ctx, []*jobrecord.Edit{e}, []error{nil})
}

// CancelAll is Cancel for a batch of selected jobs. It returns one error per job, and the error of
// a store.
func (a *Actions) CancelAll(ctx context.Context, refs []Ref) ([]error, error) {
	edits, errs, err := a.changeAll(ctx, refs, func(e *jobrecord.Edit, _ Ref, now time.Time) error {
		if !e.Unfinished() {
			return wrongState(&e.Record)
		}
		return a.beginCancel(e, now)
	})
	if err != nil {
		return errs, err
	}
	return errs, a.finishCancel(ctx, edits, errs)
}

// beginCancel keeps a job from starting, and leaves its state to finishCancel. So after an interruption, the filter
// that has selected the job finds it again.
func (a *Actions) beginCancel(e *jobrecord.Edit, now time.Time) error {
	if err := checkUnlocked(e, now); err != nil || !e.Unfinished() {
		return err
	}
	e.ReopenIfLost()
	a.rules.CancelPublishes(e, now)
	e.Cancelled = e.Cancelled || !e.State.Finished()
	return nil
}

// finishCancel frees what cancelled jobs hold, and then discards those that still look waiting. edits are copies of
// their records, or nil. It stores the error of each job in errs, and returns one.
func (a *Actions) finishCancel(ctx context.Context, edits []*jobrecord.Edit, errs []error) error {
	waiting := map[int]Ref{}
	for i, e := range edits {
		if e != nil && e.Withdrawn && !e.State.Finished() {
			waiting[i] = refOf(&e.Record, false)
			e.MarkCancelled(time.Now())
		}
	}
	releaseErr := a.release(ctx, edits, errs)
	var released []Ref
	for i, err := range errs {
		ref, isWaiting := waiting[i]
		if isWaiting && err == nil {
			released = append(released, ref)
		}
	}
	// A job that has been removed or published again meanwhile needs nothing more.
	_, _, err := a.changeAll(ctx, released, func(e *jobrecord.Edit, _ Ref, now time.Time) error {
		e.MarkCancelled(now)
		return nil
	})
	return cmp.Or(releaseErr, err)
}

// Withdraw cancels jobs for the feature that has published them, and tells no other
// feature. It cancels the publish that each envelope identifies, and those of its id that were made
// before a time. A later publish of the id runs. Unknown jobs are skipped.
func (a *Actions) Withdraw(ctx context.Context, jobs []*core.Job, before time.Time) error {
	if err := a.recorder.Flush(ctx); err != nil {
		return err
	}
	identities := make(map[string]jobrecord.Identity, len(jobs))
	for _, job := range jobs {
		identities[job.ID], _ = jobrecord.IdentityOf(job)
	}
	return a.modifyAndApply(ctx, slices.Collect(maps.Keys(identities)), func(n *jobrecord.Entry, now time.Time) {
		named := identities[n.ID]
		for _, e := range n.Records {
			for i := range e.Publishes {
				p := &e.Publishes[i]
				if !p.CanStart() || (!p.Matches(&named) && p.Revision >= before.UnixMicro()) {
					continue
				}
				a.rules.CancelPublish(e, p, now)
				if p.Current {
					e.MarkCancelled(now)
				}
				a.rules.Touch(e, now)
			}
		}
	})
}
