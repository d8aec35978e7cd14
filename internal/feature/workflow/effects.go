package workflow

import (
	"cmp"
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
)

// publishWait is how long further releases wait for a publish, so that a broker that is down does
// not stop the steps on other brokers.
const publishWait = time.Second

// drive carries out effects and does the remaining work, until none is left or the store fails.
// Hosts take over the rest when its leases expire.
func (d *driver) drive(ctx context.Context, e model.Effects) {
	d.driveWith(ctx, e, func(*model.Effects) {})
}

// driveWith is drive that first shows each of the effects to see, which may change them.
func (d *driver) driveWith(ctx context.Context, e model.Effects, see func(*model.Effects)) {
	st, err := d.open()
	for err == nil {
		see(&e)
		d.log(e.Notices)
		d.withdraw(ctx, e)
		if len(e.More) == 0 {
			d.publishAll(ctx, e.Released, publishTimeout) // a command may exit next
			return
		}
		if !d.publishAll(ctx, e.Released, publishWait) {
			return
		}
		e, err = st.Advance(ctx, e.More)
	}
}

// driveLater is drive in the background.
func (d *driver) driveLater(e model.Effects) {
	if len(e.More)+len(e.Withdrawn) > 0 {
		d.spawn(func() { d.drive(d.work.Context(), e) })
		return
	}
	d.log(e.Notices)
	for process, steps := range e.Released {
		d.spawn(func() { d.publish(process, steps) })
	}
}

// publishAll waits for the publishes up to limit. It reports false if the caller must stop.
func (d *driver) publishAll(ctx context.Context, byProcess map[string][]model.Released, limit time.Duration) bool {
	done := make(chan struct{}, len(byProcess))
	for process, steps := range byProcess {
		started := d.spawn(func() {
			d.publish(process, steps)
			done <- struct{}{}
		})
		if !started {
			return false
		}
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for range byProcess {
		select {
		case <-done:
		case <-limited.Done():
		}
	}
	return ctx.Err() == nil
}

// withdraw cancels the records of withdrawn jobs. After an error, that happens at their delivery.
func (d *driver) withdraw(ctx context.Context, e model.Effects) {
	if d.Tracker == nil || len(e.Withdrawn) == 0 || !d.Tracker.Healthy() {
		return
	}
	jobs := make([]*core.Job, len(e.Withdrawn))
	for i, withdrawn := range e.Withdrawn {
		jobs[i] = &core.Job{}
		identify(withdrawn, jobs[i])
	}
	_ = d.Tracker.Actions.Withdraw(ctx, jobs, e.Began) // the tracker logs its outages
}

func (d *driver) log(notices []model.Notice) {
	if d.Role() == host.RoleClient { // it has caused them, and shows the state itself
		return
	}
	logger := d.Logger()
	counts, first := map[model.Notice]int{}, map[model.Notice]string{}
	for _, n := range notices {
		if n.Kind == model.NoticeEnded {
			logger.Info("workflow.finished", "workflowId", n.WorkflowID, "state", n.Detail)
			continue
		}
		group := model.Notice{Kind: n.Kind, Detail: n.Detail}
		counts[group]++
		first[group] = cmp.Or(first[group], n.WorkflowID)
	}
	for group, n := range counts {
		switch group.Kind {
		case model.NoticeLost:
			logger.Warn("workflow.step_lost", "process", group.Detail, "steps", n, "workflowId", first[group], "detail", "no worker or queue has the job")
		case model.NoticeMissing:
			logger.Error("workflow.missing", "steps", n, "workflowId", d.runs.workflowIDOf(first[group]),
				"detail", "a step has succeeded, but the state store has lost its workflow or it was removed, so no further step runs")
		default:
			logger.Warn("workflow.stalled", "process", group.Detail, "workflows", n, "workflowId", first[group], "fix", host.Stall{Process: group.Detail}.Fix())
		}
	}
}
