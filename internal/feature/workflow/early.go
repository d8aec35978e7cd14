package workflow

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
)

// The worker that finishes a step of a chain often receives the next one. So the call that stores
// the outcome also admits that step, and the worker starts it without another call. The store counts
// the step as running until the worker reports whether it has received it.

// earlyWait is the longest time that a worker waits for a step that is admitted early. It covers two commits
// and a claim on PostgreSQL.
const earlyWait = 50 * time.Millisecond

// earlyAdmissions are those that the store has not been told the result of.
type earlyAdmissions struct {
	mu    sync.Mutex
	byJob map[model.JobRef]earlyAdmission
}

type earlyAdmission struct {
	process, owner string
	asked          time.Time
	used           bool
}

func (a earlyAdmission) expired() bool { return time.Since(a.asked) >= earlyWait }

// recordAndAdmit is record for a single event of a process, which may get an early admission.
func (d *driver) recordAndAdmit(ctx context.Context, st model.Store, process string, e model.Event) error {
	owner := state.NewOwner()
	effects, err := st.Record(ctx, process, []model.Event{e}, owner)
	if err == nil && e.Kind == model.EventSucceeded {
		d.early.forget(e.JobRef)
	}
	if effects.Early != nil {
		d.early.add(*effects.Early, earlyAdmission{process: process, owner: owner, asked: effects.Began})
		d.earlyReports.Wake()
	}
	d.driveLater(effects)
	return err
}

// reportEarly runs while there are early admissions. If the store misses a report, its step counts
// as running until it is delivered or its lease expires.
func (d *driver) reportEarly(ctx context.Context) error {
	events, more := d.early.takeDecided(d.earlyReports.IsClosing())
	if more {
		d.earlyReports.Wake()
	}
	d.recordIfUp(ctx, "", events)
	return nil
}

func (a *earlyAdmissions) add(job model.JobRef, admission earlyAdmission) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byJob == nil {
		a.byJob = map[model.JobRef]earlyAdmission{}
	}
	a.byJob[job] = admission
}

// forget spares the report about a step that has ended.
func (a *earlyAdmissions) forget(job model.JobRef) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.byJob, job)
}

// use returns the owner name with which a delivery may start without a call. Each admission serves
// one delivery.
func (a *earlyAdmissions) use(process string, job model.JobRef) (owner string, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	admission, found := a.byJob[job]
	if !found || admission.used || admission.process != process || admission.expired() {
		return "", false
	}
	admission.used = true
	a.byJob[job] = admission
	return admission.owner, true
}

// takeDecided removes the admissions that are used or have expired, and reports whether any are left.
func (a *earlyAdmissions) takeDecided(isClosing bool) (events []model.Event, more bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for job, admission := range a.byJob {
		switch {
		case admission.used:
			events = append(events, model.Event{JobRef: job, Owner: admission.owner, Kind: model.EventStarted})
		case isClosing || admission.expired():
			events = append(events, model.Event{JobRef: job, Owner: admission.owner, Kind: model.EventUnstarted})
		default:
			continue
		}
		delete(a.byJob, job)
	}
	return events, len(a.byJob) > 0
}
