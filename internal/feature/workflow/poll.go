package workflow

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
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

// poller takes over the work whose leases have expired, while a host runs.
type poller struct {
	*source
	driver  *driver
	changed chan struct{} // wakes an idle poller
	inUse   atomic.Bool   // A workflow may be stored, so the poller needs no waking.
	metrics metrics

	reconciler        *reconcile.Reconciler
	watched           atomic.Pointer[[]string]
	workersReportedAt time.Time
}

// poll does a host's share of what no caller is responsible for: timeouts, deletion, expired leases
// and reconciliation.
func (p *poller) poll(ctx context.Context, hasState bool) error {
	if !hasState {
		return nil
	}
	st, err := p.open()
	if err != nil {
		return nil //nolint:nilerr // submitting and running steps report it
	}

	p.Stores.Poll(ctx, 0, p.changed, func() time.Duration { return p.pollOnce(ctx, st) })
	return nil
}

// noteUse wakes an idle poller.
func (p *poller) noteUse() {
	if !p.inUse.Swap(true) {
		notify.Wake(p.changed)
	}
}

// pollOnce returns the time until the next poll.
func (p *poller) pollOnce(ctx context.Context, st model.Store) time.Duration {
	polled := st
	// A submit during the call must wake the poller, because the reply may lack its workflow.
	wasInUse := p.inUse.Swap(false)
	if !wasInUse {
		if age, wasEmpty := p.Stores.WasEmpty(tablestore.UsageTable()); wasEmpty {
			return idlePollInterval/2 - age // A first workflow is not announced, so the answer can be as old as the other half.
		}
		// A host without workflows logs no outage of theirs.
		polled = st.Quietly()
	}
	a, err := polled.Poll(ctx)
	staysInUse := err != nil && wasInUse
	if a != nil || staysInUse {
		p.inUse.Store(true)
		select {
		case <-p.changed: // The next poll comes soon anyway.
		default:
		}
	}
	switch {
	case a != nil:
		p.watchQueues(ctx, st, a.Watched)
		return p.maintain(ctx, st, a)
	case staysInUse:
		return pollInterval
	}
	p.watchQueues(ctx, st, nil)
	p.metrics.latest.Store(nil)
	if p.StateConfig().State.Transport == "" { // Only this program can store a workflow.
		return host.UntilWoken
	}
	return idlePollInterval
}

// maintain works through an agenda, and returns the time until the next poll. The store logs its
// errors, and that poll repeats the work.
func (p *poller) maintain(ctx context.Context, st model.Store, a *model.Agenda) (pause time.Duration) {
	pause = pollInterval
	if a.ByState[model.Succeeded]+a.ByState[model.Failed]+a.ByState[model.Cancelled] > 0 && p.driver.evict(ctx, st) == evictBatch {
		pause = 0
	}
	if p.driver.timeOutSteps(ctx, st, a.TimedOut) {
		pause = 0
	}
	if len(a.Due) > 0 {
		e, err := st.Maintain(ctx, a.DueOnce())
		p.driver.driveLater(e)
		if err == nil {
			pause = 0
		}
	}
	if a.MustReconcile {
		e, _ := st.Reconcile(ctx, a.ToReconcile, len(a.ToReconcile) < model.MaxReconciledRuns)
		p.driver.driveLater(e)
		if e.Reconciling {
			pause = min(pause, reconcilePause)
		}
	}
	unpublished, err := st.Unpublished(ctx, p.driver.publishLimits())
	if err == nil {
		p.metrics.latest.Store(&figures{Agenda: a, unpublished: unpublished})
	}
	if p.driver.publishExpired(ctx, st, unpublished) {
		pause = 0
	}
	return pause
}

// publishLimits returns the number of steps to take for each process: none if a publish has just failed.
func (d *driver) publishLimits() map[string]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	limits := map[string]int{}
	for _, process := range d.Config().Processes {
		limits[process.Name] = model.CallSteps
		if time.Since(d.failedAt[process.Name]) < publishRetry {
			limits[process.Name] = 0
		}
	}
	return limits
}

// publishExpired takes over the steps that their publishers have not confirmed, and reports whether
// there were any.
func (d *driver) publishExpired(ctx context.Context, st model.Store, unpublished map[string]model.UnpublishedSteps) (took bool) {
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
		d.driveLater(e)
	}
	d.publishAll(ctx, all, publishWait)
	return took
}
