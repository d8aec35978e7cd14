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
func (w *Workflows) drive(ctx context.Context, e model.Effects) {
	w.driveWith(ctx, e, func(*model.Effects) {})
}

// driveWith is drive that first shows each of the effects to see, which may change them.
func (w *Workflows) driveWith(ctx context.Context, e model.Effects, see func(*model.Effects)) {
	st, err := w.open()
	for err == nil {
		see(&e)
		w.log(e.Notices)
		w.withdraw(ctx, e)
		if len(e.More) == 0 {
			w.publishAll(ctx, e.Released, publishTimeout) // a command may exit next
			return
		}
		if !w.publishAll(ctx, e.Released, publishWait) {
			return
		}
		e, err = st.Advance(ctx, e.More)
	}
}

// driveLater is drive in the background.
func (w *Workflows) driveLater(e model.Effects) {
	if len(e.More)+len(e.Withdrawn) > 0 {
		w.spawn(func() { w.drive(w.work.Context(), e) })
		return
	}
	w.log(e.Notices)
	for process, steps := range e.Released {
		w.spawn(func() { w.publish(process, steps) })
	}
}

// publishAll waits for the publishes up to limit. It reports false if the caller must stop.
func (w *Workflows) publishAll(ctx context.Context, byProcess map[string][]model.Released, limit time.Duration) bool {
	done := make(chan struct{}, len(byProcess))
	for process, steps := range byProcess {
		started := w.spawn(func() {
			w.publish(process, steps)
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
func (w *Workflows) withdraw(ctx context.Context, e model.Effects) {
	if w.Tracker == nil || len(e.Withdrawn) == 0 || !w.Tracker.Healthy() {
		return
	}
	jobs := make([]*core.Job, len(e.Withdrawn))
	for i, withdrawn := range e.Withdrawn {
		jobs[i] = &core.Job{}
		identify(withdrawn, jobs[i])
	}
	_ = w.Tracker.Actions.Withdraw(ctx, jobs, e.Began) // the tracker logs its outages
}

func (w *Workflows) log(notices []model.Notice) {
	if w.Role() == host.RoleClient { // it has caused them, and shows the state itself
		return
	}
	logger := w.Logger()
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
			logger.Error("workflow.missing", "steps", n, "workflowId", w.workflowIDOf(first[group]),
				"detail", "a step has succeeded, but the state store has lost its workflow or it was removed, so no further step runs")
		default:
			logger.Warn("workflow.stalled", "process", group.Detail, "workflows", n, "workflowId", first[group], "fix", host.Stall{Process: group.Detail}.Fix())
		}
	}
}
