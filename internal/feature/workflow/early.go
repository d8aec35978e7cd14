package workflow

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// The worker that finishes a step of a chain often receives the next one. So the call that stores
// the outcome also admits that step, and the worker starts it without another call. The store counts
// the step as running until the worker reports whether it has received it.

// earlyWait is the longest time that a worker waits for a step that is admitted early.
const earlyWait = 10 * time.Millisecond

// earlyAdmissions are those that the store has not been told the result of.
type earlyAdmissions struct {
	mu    sync.Mutex
	byJob map[jobRef]earlyAdmission
}

type earlyAdmission struct {
	process, owner string
	asked          time.Time
	used           bool
}

func (a earlyAdmission) expired() bool { return time.Since(a.asked) >= earlyWait }

// recordAndAdmit is record for a single event of a process, which may get an early admission.
func (w *Workflows) recordAndAdmit(ctx context.Context, st store, process string, e event) error {
	owner := state.NewOwner()
	effects, err := st.record(ctx, process, []event{e}, owner)
	if effects.early != nil {
		isOnlyOne := w.early.add(*effects.early, earlyAdmission{process: process, owner: owner, asked: effects.began})
		if isOnlyOne {
			w.spawn(w.reportEarly)
		}
	}
	w.driveLater(effects)
	return err
}

// reportEarly runs while there are early admissions. If the store misses a report, its step counts
// as running until it is delivered or its lease expires.
func (w *Workflows) reportEarly() {
	for more := true; more; {
		time.Sleep(earlyWait)
		var events []event
		events, more = w.early.takeDecided()
		w.recordIfUp(w.ctx, "", events)
	}
}

// add reports whether there was no other admission.
func (a *earlyAdmissions) add(job jobRef, admission earlyAdmission) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byJob == nil {
		a.byJob = map[jobRef]earlyAdmission{}
	}
	a.byJob[job] = admission
	return len(a.byJob) == 1
}

// use returns the owner name with which a delivery may start without a call. Each admission serves
// one delivery.
func (a *earlyAdmissions) use(process string, job jobRef) (owner string, ok bool) {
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
func (a *earlyAdmissions) takeDecided() (events []event, more bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for job, admission := range a.byJob {
		switch {
		case admission.used:
			events = append(events, event{jobRef: job, owner: admission.owner, kind: eventStarted})
		case admission.expired():
			events = append(events, event{jobRef: job, owner: admission.owner, kind: eventUnstarted})
		default:
			continue
		}
		delete(a.byJob, job)
	}
	return events, len(a.byJob) > 0
}
