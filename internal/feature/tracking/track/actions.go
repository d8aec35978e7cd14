package track

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// Actions change records on request: for an operator, or for a feature that has changed the jobs at their broker.
// Each waits for the store.
type Actions struct {
	store    entryStore
	options  tracking.Options
	rules    *jobrecord.Rules
	host     jobrecord.Host
	recorder *Recorder

	scope string // the process that ids refer to; "" = any
	// actsForAll marks a view whose scope the request has not named.
	actsForAll bool
	// spares selects the publishes that a cancellation leaves alone. It may be nil.
	spares func(*jobrecord.Publish) bool
}

// In returns the actions of Tracker.In.
func (a *Actions) In(process string) *Actions {
	scoped := *a
	scoped.scope = process
	scoped.actsForAll = false
	return &scoped
}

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
func (a *Actions) modifyAndApply(ctx context.Context, ids []string, fn func(n *jobrecord.Entry, now time.Time)) error {
	markers := map[string]*jobrecord.Marker{}
	err := a.store.modify(ctx, ids, func(n *jobrecord.Entry) {
		fn(n, time.Now())
		markers[n.ID] = n.Marker()
	})
	if err == nil {
		a.recorder.applyMarkers(markers, a.recorder.heldRuns())
	}
	return storeError(err)
}

// change edits one visible record, waits for the store and returns the result. If fn fails,
// nothing changes.
func (a *Actions) change(ctx context.Context, id string, which target, fn func(e *jobrecord.Edit, now time.Time) error) (*jobrecord.Edit, error) {
	if err := a.recorder.Flush(ctx); err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(recordingGrace); ; {
		var e *jobrecord.Edit
		refused := notFound(id)
		err := a.modifyAndApply(ctx, []string{id}, func(n *jobrecord.Entry, now time.Time) {
			records := servedIn(ctx, n, a.scope)
			if which == unfinishedRecord && slices.ContainsFunc(records, (*jobrecord.Edit).Unfinished) {
				records = slices.DeleteFunc(records, func(e *jobrecord.Edit) bool { return !e.Unfinished() })
			}
			e, refused = onlyRecord(n, records)
			if refused == nil {
				a.aim(n, e, a.scope)
				refused = fn(e, now)
			}
			if refused == nil {
				a.rules.Touch(e, now)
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

// changeAll is change for selected jobs. For each it returns a copy of the changed record, or an
// error. After a store error, every job has that error and may or may not have changed.
func (a *Actions) changeAll(ctx context.Context, refs []Ref, fn func(*jobrecord.Edit, Ref, time.Time) error) ([]*jobrecord.Edit, []error, error) {
	return a.editAll(ctx, refs, func(e *jobrecord.Edit, ref Ref, now time.Time) error {
		err := fn(e, ref, now)
		if err == nil {
			a.rules.Touch(e, now)
		}
		return err
	})
}

// editAll is changeAll that stores only the records which fn marks as changed.
func (a *Actions) editAll(ctx context.Context, refs []Ref, fn func(*jobrecord.Edit, Ref, time.Time) error) ([]*jobrecord.Edit, []error, error) {
	edits, errs, byID := make([]*jobrecord.Edit, len(refs)), make([]error, len(refs)), map[string][]int{}
	for i, ref := range refs {
		errs[i], byID[ref.ID] = notFound(ref.ID), append(byID[ref.ID], i)
	}
	err := a.modifyAndApply(ctx, slices.Collect(maps.Keys(byID)), func(n *jobrecord.Entry, now time.Time) {
		for _, i := range byID[n.ID] {
			e := n.At(refs[i].key)
			edits[i], errs[i] = nil, refs[i].check(e)
			if errs[i] == nil {
				a.aim(n, e, refs[i].named())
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
