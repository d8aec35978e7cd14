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

// Republish replaces a job that is not running with a new publish. It calls publish with
// the job's record and new envelope; publish may adjust the envelope and must send it
// through a tracked publisher. The old publish is cancelled only after that, so an
// interruption can run the job twice but cannot lose it. A job that starts meanwhile is ErrWrongState.
func (t *Tracker) Republish(ctx context.Context, id string, publish func(context.Context, tracking.Job, *core.Job) error) error {
	ctx, cancel := context.WithTimeout(ctx, jobrecord.RepublishTimeout)
	defer cancel()
	began := time.Now()
	old, err := t.change(ctx, id, anyRecord, t.lock)
	if err != nil {
		return err
	}
	errs := []error{nil}
	err = t.replaceLocked(ctx, []*jobrecord.Edit{old}, errs, time.Since(began), func(ctx context.Context, batch []Replacement) []error {
		return []error{publish(ctx, batch[0].Current, batch[0].Next)}
	})
	if errors.Is(err, errs[0]) {
		return err
	}
	return errors.Join(errs[0], err)
}

// Replacement is one job of RepublishAll.
type Replacement struct {
	// Current is the job's record, without its payload and meta.
	Current tracking.Job
	// Next is the envelope to publish.
	Next *core.Job
}

// RepublishAll is Republish for a batch of selected jobs whose state has not changed since. publish
// returns one error per replacement. The result is one error per job, and the store's error.
func (t *Tracker) RepublishAll(ctx context.Context, refs []Ref, publish func(context.Context, []Replacement) []error) ([]error, error) {
	ctx, cancel := context.WithTimeout(ctx, jobrecord.RepublishTimeout)
	defer cancel()
	began := time.Now()
	olds, errs, err := t.changeAll(ctx, refs, func(e *jobrecord.Edit, ref Ref, now time.Time) error {
		if tracking.State(e.State) != ref.State {
			return wrongState(&e.Record)
		}
		return t.lock(e, now)
	})
	if err != nil {
		return errs, err
	}
	return errs, t.replaceLocked(ctx, olds, errs, time.Since(began), publish)
}

// replaceLocked publishes the locked jobs again, unlocks them, and stores their errors in errs. It skips those that are nil.
func (t *Tracker) replaceLocked(ctx context.Context, olds []*jobrecord.Edit, errs []error, lockTime time.Duration, publish func(context.Context, []Replacement) []error) error {
	loaded, err := t.loadLocked(ctx, olds, lockTime)
	var batch []Replacement
	var positions []int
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
			next, errs[i] = t.nextRevision(&old.Record, next)
		}
		if errs[i] == nil {
			batch, positions = append(batch, Replacement{summaryOf(&old.Record), next}), append(positions, i)
		}
	}
	if len(batch) > 0 {
		for i, err := range publish(ctx, batch) {
			errs[positions[i]] = err
		}
	}
	return cmp.Or(err, t.endRepublish(ctx, olds, errs))
}

// lock keeps workers and other changes away from a job while it is republished.
func (t *Tracker) lock(e *jobrecord.Edit, now time.Time) error {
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
	t.rules.CompleteRepublish(e, now)
	// CompleteRepublish finds the old publish just before the new one.
	i := slices.IndexFunc(e.Publishes, func(p jobrecord.Publish) bool { return p.Current })
	if i >= 0 {
		e.Publishes = slices.Concat(e.Publishes[:i], e.Publishes[i+1:], e.Publishes[i:i+1])
	}
	now = t.uniqueNow()
	// The lock holds back the revisions before its start, which must include the current one.
	lead := min(max(time.UnixMicro(e.Revision+1).Sub(now), 0), maxClockLead)
	e.LockedUntil = now.Add(lead + jobrecord.RepublishTimeout)
	return nil
}

// nextRevision turns the stored envelope of old into its replacement. A finished job gets all
// its attempts back; a waiting one keeps its count.
func (t *Tracker) nextRevision(old *jobrecord.Record, job *core.Job) (_ *core.Job, err error) {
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

// endRepublish unlocks the jobs that are not nil, and cancels the old publish of those without
// an error. The new one may already have completed and been removed.
func (t *Tracker) endRepublish(ctx context.Context, olds []*jobrecord.Edit, errs []error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), jobrecord.RepublishTimeout)
	defer cancel()
	flushErr := t.Flush(ctx)
	byID := map[string][]int{}
	for i, old := range olds {
		if old != nil {
			byID[old.ID] = append(byID[old.ID], i)
		}
	}
	unlock := func(n *jobrecord.Entry, now time.Time) {
		for _, i := range byID[n.ID] {
			e := n.At(olds[i].Key())
			if e == nil {
				continue
			}
			e.LockedUntil = time.Time{}
			for k := range e.Publishes {
				if p := &e.Publishes[k]; errs[i] == nil && p.CanStart() && p.Matches(&olds[i].Current().Identity) {
					t.rules.CancelPublish(e, p, now)
				}
			}
			t.rules.Touch(e, now)
		}
	}
	// Giving up would let both publishes run, so a short outage is waited for.
	ids := slices.Collect(maps.Keys(byID))
	began := time.Now()
	isRetry := false
	write := func() error {
		if isRetry {
			flushErr = t.Flush(ctx)
		}
		isRetry = true
		return t.modifyAndApply(ctx, ids, unlock)
	}
	giveUp := func() bool { return !slices.Contains(errs, nil) || time.Since(began) >= storehealth.Patience }
	err := storehealth.Retry(ctx, write, giveUp)
	return errors.Join(flushErr, err)
}
