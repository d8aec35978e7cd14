package track

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state/storehealth"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// heldRetry is how often a worker looks at a job that a lock holds back.
	heldRetry = 50 * time.Millisecond
	// maxClockLead is how far the clock of another program may be ahead.
	maxClockLead = time.Second
)

func checkUnlocked(r *jobrecord.Edit, now time.Time) error {
	if r.LockedUntil.After(now) {
		return fmt.Errorf("%w: job %q is being republished", tracking.ErrWrongState, r.ID)
	}
	return nil
}

// Republication replaces jobs that are not running with new publishes, in three steps:
//
//  1. Actions.Lock or Actions.LockAll keeps workers and other changes away from the jobs.
//  2. The caller sends the Replacements through a tracked publisher, before Deadline. It may adjust their envelopes.
//  3. Finish unlocks the jobs, and cancels the old publishes of those that were sent.
//
// So an interruption can run a job twice, but cannot lose it.
type Republication struct {
	// Replacements leave out the jobs that have refused the lock, or have started before it took effect.
	Replacements []Replacement
	Deadline     time.Time

	actions *Actions
	// olds and errs have an element for each job. That of olds is nil if the job is not locked.
	olds []*jobrecord.Edit
	errs []error
	// positions has the index in olds of each replacement.
	positions []int
	// loadErr is the error of the store or broker after the locks.
	loadErr error
}

// Replacement is one job of a Republication.
type Replacement struct {
	// Current is the job's record, without its payload and meta.
	Current tracking.Job
	// Next is the envelope to publish.
	Next *core.Job
}

// Lock begins the Republication of one job, which is its only replacement. A job that has started is ErrWrongState.
func (a *Actions) Lock(ctx context.Context, id string) (*Republication, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, jobrecord.RepublishTimeout)
	defer cancel()
	old, err := a.change(ctx, id, anyRecord, a.lockRecord)
	if err != nil {
		return nil, err
	}
	r := a.prepareReplacements(ctx, []*jobrecord.Edit{old}, []error{nil}, began)
	if len(r.Replacements) == 0 {
		return nil, oneError(r.Finish(ctx, nil))
	}
	return r, nil
}

// LockAll begins the Republication of selected jobs whose state has not changed since. Its error is that of the store.
func (a *Actions) LockAll(ctx context.Context, refs []Ref) (*Republication, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, jobrecord.RepublishTimeout)
	defer cancel()
	olds, errs, err := a.changeAll(ctx, refs, func(e *jobrecord.Edit, ref Ref, now time.Time) error {
		if tracking.State(e.State) != ref.State {
			return wrongState(&e.Record)
		}
		return a.lockRecord(e, now)
	})
	if err != nil {
		return nil, err
	}
	return a.prepareReplacements(ctx, olds, errs, began), nil
}

// prepareReplacements follows the write of the locks, which has started at began.
func (a *Actions) prepareReplacements(ctx context.Context, olds []*jobrecord.Edit, errs []error, began time.Time) *Republication {
	loaded, err := a.loadLocked(ctx, olds, time.Since(began))
	r := &Republication{Deadline: began.Add(jobrecord.RepublishTimeout), actions: a, olds: olds, errs: errs, loadErr: err}
	for i, old := range olds {
		if old == nil {
			continue
		}
		var next *core.Job
		errs[i] = err
		if err == nil {
			next, errs[i] = loaded.unstartedJob(old)
		}
		if errs[i] == nil {
			next, errs[i] = nextRevision(&old.Record, next)
		}
		if errs[i] == nil {
			r.Replacements = append(r.Replacements, Replacement{Current: summaryOf(&old.Record), Next: next})
			r.positions = append(r.positions, i)
		}
	}
	return r
}

// Finish takes the error of each replacement's publish, or nil for none. It returns one error per job, and the store's
// error. It goes on if ctx has ended.
func (r *Republication) Finish(ctx context.Context, publishErrs []error) ([]error, error) {
	for i, err := range publishErrs {
		r.errs[r.positions[i]] = err
	}
	return r.errs, cmp.Or(r.loadErr, r.actions.unlock(ctx, r.olds, r.errs))
}

// FinishOne is Finish after Actions.Lock.
func (r *Republication) FinishOne(ctx context.Context, publishErr error) error {
	return oneError(r.Finish(ctx, []error{publishErr}))
}

// oneError joins the error of a single job and that of the store.
func oneError(errs []error, storeErr error) error {
	if errors.Is(storeErr, errs[0]) {
		return storeErr
	}
	return errors.Join(errs[0], storeErr)
}

// lockRecord keeps workers and other changes away from a job while it is republished.
func (a *Actions) lockRecord(e *jobrecord.Edit, now time.Time) error {
	switch {
	case e.State == jobrecord.StateActive:
		return wrongState(&e.Record)
	case !e.HasPayload:
		return fmt.Errorf("%w: the payload of job %q is not stored (see tracking.payloads and tracking.max_value_size)", tracking.ErrWrongState, e.ID)
	}
	err := checkUnlocked(e, now)
	if err != nil {
		return err
	}
	a.rules.CompleteRepublish(e, now)
	// CompleteRepublish finds the old publish just before the new one.
	i := slices.IndexFunc(e.Publishes, func(p jobrecord.Publish) bool { return p.Current })
	if i >= 0 {
		e.Publishes = slices.Concat(e.Publishes[:i], e.Publishes[i+1:], e.Publishes[i:i+1])
	}
	now = a.recorder.uniqueNow()
	// The lock holds back the revisions before its start, which must include the current one.
	lead := min(max(time.UnixMicro(e.Revision+1).Sub(now), 0), maxClockLead)
	e.LockedUntil = now.Add(lead + jobrecord.RepublishTimeout)
	return nil
}

// nextRevision turns the stored envelope of old into its replacement. A finished job gets all
// its attempts back; a waiting one keeps its count.
func nextRevision(old *jobrecord.Record, job *core.Job) (_ *core.Job, err error) {
	if old.State == jobrecord.StateComplete { // it would find nothing left to do
		job = job.WithCheckpoint(core.Checkpoint{})
	}
	if old.State.Finished() {
		job, err = deadops.Revive(job, time.Now())
		if err != nil {
			return nil, err
		}
	} else if old.Attempt >= job.Attempt {
		job.Attempt = old.Attempt
		if !old.FailedAt.Before(old.StartedAt) {
			job.Attempt++
		}
	}
	jobrecord.ResetIdentity(job)
	jobrecord.SetRevision(job, max(old.Revision+1, old.LockedRevision()))
	return job, nil
}

// unlock frees the jobs that are not nil, and cancels the old publish of those without
// an error. The new one may already have completed and been removed.
func (a *Actions) unlock(ctx context.Context, olds []*jobrecord.Edit, errs []error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), jobrecord.RepublishTimeout)
	defer cancel()
	flushErr := a.recorder.Flush(ctx)
	byID := map[string][]int{}
	for i, old := range olds {
		if old != nil {
			byID[old.ID] = append(byID[old.ID], i)
		}
	}
	unlockEntry := func(n *jobrecord.Entry, now time.Time) {
		for _, i := range byID[n.ID] {
			e := n.At(olds[i].Key())
			if e == nil {
				continue
			}
			e.LockedUntil = time.Time{}
			for k := range e.Publishes {
				if p := &e.Publishes[k]; errs[i] == nil && p.CanStart() && p.Matches(&olds[i].Current().Identity) {
					a.rules.CancelPublish(e, p, now)
				}
			}
			a.rules.Touch(e, now)
		}
	}
	// Giving up would let both publishes run, so a short outage is waited for.
	ids := slices.Collect(maps.Keys(byID))
	began := time.Now()
	isRetry := false
	write := func() error {
		if isRetry {
			flushErr = a.recorder.Flush(ctx)
		}
		isRetry = true
		return a.modifyAndApply(ctx, ids, unlockEntry)
	}
	giveUp := func() bool { return !slices.Contains(errs, nil) || time.Since(began) >= storehealth.Patience }
	err := storehealth.Retry(ctx, write, giveUp)
	return errors.Join(flushErr, err)
}
