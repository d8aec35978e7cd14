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
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

const (
	// republishTimeout limits how long Republish locks a job.
	republishTimeout = 30 * time.Second
	// heldRetry is how often a worker looks at a job that a lock holds back.
	heldRetry = 50 * time.Millisecond
	// maxClockLead is how far the clock of another program may be ahead.
	maxClockLead = time.Second
)

func (r *record) checkUnlocked(now time.Time) error {
	if r.lockedUntil.After(now) {
		return fmt.Errorf("%w: job %q is being republished", ErrWrongState, r.ID)
	}
	return nil
}

// Republish replaces a job that is not running with a new publish. It calls publish with
// the job's record and new envelope; publish may adjust the envelope and must send it
// through a tracked publisher. The old publish is cancelled only after that, so an
// interruption can run the job twice but cannot lose it. A job that starts meanwhile is ErrWrongState.
func (t *Tracker) Republish(ctx context.Context, id string, publish func(context.Context, Job, *core.Job) error) error {
	ctx, cancel := context.WithTimeout(ctx, republishTimeout)
	defer cancel()
	began := time.Now()
	old, err := t.change(ctx, id, anyRecord, t.lock)
	if err != nil {
		return err
	}
	var next *core.Job
	loaded, err := t.loadLocked(ctx, []*edit{old}, time.Since(began))
	if err == nil {
		next, err = loaded.unstartedJob(old)
	}
	if err == nil {
		next, err = t.nextRevision(&old.record, next)
	}
	if err == nil {
		err = publish(ctx, old.Job, next)
	}
	return errors.Join(err, t.endRepublish(ctx, []*edit{old}, []error{err}))
}

// Replacement is one job of RepublishAll.
type Replacement struct {
	// Current is the job's record, without its payload and meta.
	Current Job
	// Next is the envelope to publish.
	Next *core.Job
}

// RepublishAll is Republish for a batch of selected jobs whose state has not changed since. publish
// returns one error per replacement. The result is one error per job, and the store's error.
func (t *Tracker) RepublishAll(ctx context.Context, refs []Ref, publish func(context.Context, []Replacement) []error) ([]error, error) {
	ctx, cancel := context.WithTimeout(ctx, republishTimeout)
	defer cancel()
	began := time.Now()
	olds, errs, err := t.changeAll(ctx, refs, func(e *edit, ref Ref, now time.Time) error {
		if e.State != ref.State {
			return wrongState(&e.record)
		}
		return t.lock(e, now)
	})
	if err != nil {
		return errs, err
	}
	loaded, err := t.loadLocked(ctx, olds, time.Since(began))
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
			next, errs[i] = t.nextRevision(&old.record, next)
		}
		if errs[i] == nil {
			batch, positions = append(batch, Replacement{old.Job, next}), append(positions, i)
		}
	}
	if len(batch) > 0 {
		for i, err := range publish(ctx, batch) {
			errs[positions[i]] = err
		}
	}
	return errs, cmp.Or(err, t.endRepublish(ctx, olds, errs))
}

// lock keeps workers and other changes away from a job while it is republished.
func (t *Tracker) lock(e *edit, now time.Time) error {
	switch {
	case e.State == StateActive:
		return wrongState(&e.record)
	case !e.hasPayload:
		return fmt.Errorf("%w: the payload of job %q is not stored (see tracking.payloads and tracking.max_value_size)", ErrWrongState, e.ID)
	}
	err := e.checkUnlocked(now)
	if err != nil {
		return err
	}
	t.options.completeRepublish(e, now)
	// completeRepublish finds the old publish just before the new one.
	i := slices.IndexFunc(e.publishes, func(p publish) bool { return p.current })
	if i >= 0 {
		e.publishes = slices.Concat(e.publishes[:i], e.publishes[i+1:], e.publishes[i:i+1])
	}
	now = t.uniqueNow()
	// The lock holds back the revisions before its start, which must include the current one.
	lead := min(max(time.UnixMicro(e.revision+1).Sub(now), 0), maxClockLead)
	e.lockedUntil = now.Add(lead + republishTimeout)
	return nil
}

// lockedRevision is the revision of the publish that the record's lock is for.
func (r *record) lockedRevision() int64 { return r.lockedUntil.Add(-republishTimeout).UnixMicro() }

// completeRepublish cancels the old publish if the record is still locked, but shows the new one already. Its
// publisher may have died before it could do so.
func (o *Options) completeRepublish(e *edit, now time.Time) {
	if e.lockedUntil.IsZero() || e.revision != e.lockedRevision() {
		return
	}
	i := slices.IndexFunc(e.publishes, func(p publish) bool { return p.current })
	if i > 0 && e.publishes[i-1].live() && e.publishes[i-1].revision < e.revision {
		o.cancelPublish(e, &e.publishes[i-1], now)
	}
}

// nextRevision turns the stored envelope of old into its replacement. A finished job gets all
// its attempts back; a waiting one keeps its count.
func (t *Tracker) nextRevision(old *record, job *core.Job) (_ *core.Job, err error) {
	if old.State == StateComplete { // it would find nothing left to do
		job = job.WithCheckpoint(core.Checkpoint{})
	}
	if old.State.Finished() {
		job, err = deadletter.Revive(job, time.Now())
		if err != nil {
			return nil, err
		}
	} else if old.Attempt >= job.Attempt {
		job.Attempt = old.Attempt
		if !old.FailedAt.Before(old.StartedAt) {
			job.Attempt++
		}
	}
	ResetIdentity(job)
	setRevision(job, max(old.revision+1, old.lockedRevision()))
	return job, nil
}

// endRepublish unlocks the jobs that are not nil, and cancels the old publish of those without
// an error. The new one may already have completed and been removed.
func (t *Tracker) endRepublish(ctx context.Context, olds []*edit, errs []error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), republishTimeout)
	defer cancel()
	flushErr := t.Flush(ctx)
	byID := map[string][]int{}
	for i, old := range olds {
		if old != nil {
			byID[old.ID] = append(byID[old.ID], i)
		}
	}
	now, markers := time.Now(), map[string]*marker{}
	unlock := func(n *entry) {
		for _, i := range byID[n.id] {
			e := n.at(olds[i].key())
			if e == nil {
				continue
			}
			e.lockedUntil = time.Time{}
			for k := range e.publishes {
				if p := &e.publishes[k]; errs[i] == nil && p.live() && p.matches(&olds[i].current().identity) {
					t.options.cancelPublish(e, p, now)
				}
			}
			t.options.touch(e, now)
		}
		markers[n.id] = n.marker()
	}
	// Giving up would let both publishes run, so a short outage is waited for.
	ids := slices.Collect(maps.Keys(byID))
	isRetry := false
	write := func() error {
		if isRetry {
			flushErr = t.Flush(ctx)
		}
		isRetry = true
		return t.store.modify(ctx, ids, unlock)
	}
	giveUp := func() bool { return !slices.Contains(errs, nil) || time.Since(now) >= storehealth.Patience }
	err := storehealth.Retry(ctx, write, giveUp)
	if err == nil {
		t.applyMarkers(markers, t.heldRuns())
	}
	return errors.Join(flushErr, storeError(err))
}
