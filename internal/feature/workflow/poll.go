package workflow

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/feature/workflow/tablestore"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	pollInterval = time.Second
	// idlePollInterval applies while no workflow is stored.
	idlePollInterval = 10 * time.Second
	// reconcilePause is the time between the calls of a long reconciliation. It bounds their share of the store.
	reconcilePause = 100 * time.Millisecond
)

// poll does a host's share of what no caller is responsible for: timeouts, deletion, expired leases
// and reconciliation.
func (w *Workflows) poll(ctx context.Context, hasState bool) error {
	if !hasState {
		return nil
	}
	st, err := w.open()
	if err != nil {
		return nil //nolint:nilerr // submitting and running steps report it
	}

	w.Stores.Poll(ctx, 0, w.changed, func() time.Duration { return w.pollOnce(ctx, st) })
	return nil
}

// noteUse wakes an idle poller.
func (w *Workflows) noteUse() {
	if !w.inUse.Swap(true) {
		notify.Wake(w.changed)
	}
}

// pollOnce returns the time until the next poll.
func (w *Workflows) pollOnce(ctx context.Context, st model.Store) time.Duration {
	polled := st
	// A submit during the call must wake the poller, because the reply may lack its workflow.
	wasInUse := w.inUse.Swap(false)
	if !wasInUse {
		if age, wasEmpty := w.Stores.WasEmpty(tablestore.UsageTable()); wasEmpty {
			return idlePollInterval - age
		}
		// A host without workflows logs no outage of theirs.
		polled = st.Quietly()
	}
	a, err := polled.Poll(ctx)
	staysInUse := err != nil && wasInUse
	if a != nil || staysInUse {
		w.inUse.Store(true)
		select {
		case <-w.changed: // The next poll comes soon anyway.
		default:
		}
	}
	switch {
	case a != nil:
		w.watchQueues(ctx, st, a.Watched)
		return w.maintain(ctx, st, a)
	case staysInUse:
		return pollInterval
	}
	w.watchQueues(ctx, st, nil)
	w.metrics.latest.Store(nil)
	if w.StateConfig().State.Transport == "" { // Only this program can store a workflow.
		return host.UntilWoken
	}
	return idlePollInterval
}

// maintain works through an agenda, and returns the time until the next poll. The store logs its
// errors, and that poll repeats the work.
func (w *Workflows) maintain(ctx context.Context, st model.Store, a *model.Agenda) (pause time.Duration) {
	pause = pollInterval
	if a.ByState[model.Succeeded]+a.ByState[model.Failed]+a.ByState[model.Cancelled] > 0 && w.evict(ctx, st) == evictBatch {
		pause = 0
	}
	if w.timeOutSteps(ctx, st, a.TimedOut) {
		pause = 0
	}
	if len(a.Due) > 0 {
		e, err := st.Maintain(ctx, a.DueOnce())
		w.driveLater(e)
		if err == nil {
			pause = 0
		}
	}
	if a.MustReconcile {
		e, _ := st.Reconcile(ctx, a.ToReconcile, len(a.ToReconcile) < model.MaxReconciledRuns)
		w.driveLater(e)
		if e.Reconciling {
			pause = min(pause, reconcilePause)
		}
	}
	unpublished, err := st.Unpublished(ctx, w.publishLimits())
	if err == nil {
		w.metrics.latest.Store(&figures{Agenda: a, unpublished: unpublished})
	}
	if w.publishExpired(ctx, st, unpublished) {
		pause = 0
	}
	return pause
}

// publishLimits returns the number of steps to take for each process: none if a publish has just failed.
func (w *Workflows) publishLimits() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	limits := map[string]int{}
	for _, process := range w.Config().Processes {
		limits[process.Name] = model.CallSteps
		if time.Since(w.failedAt[process.Name]) < publishRetry {
			limits[process.Name] = 0
		}
	}
	return limits
}

// publishExpired takes over the steps that their publishers have not confirmed, and reports whether
// there were any.
func (w *Workflows) publishExpired(ctx context.Context, st model.Store, unpublished map[string]model.UnpublishedSteps) (took bool) {
	all := map[string][]model.Released{}
	for process, pending := range unpublished {
		if len(pending.Expired) == 0 {
			continue
		}
		e, err := st.Take(ctx, process, pending.Expired)
		took = took || err == nil
		for to, steps := range e.Released {
			all[to] = append(all[to], steps...)
		}
		e.Released = nil
		w.driveLater(e)
	}
	w.publishAll(ctx, all, publishWait)
	return took
}
