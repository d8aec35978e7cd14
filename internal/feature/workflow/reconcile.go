package workflow

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

const (
	// deadSearchTimeout and publishTimeout together stay within the lease of a publish.
	deadSearchTimeout = 4 * time.Second
	// deadSearchLifetime is how long one search serves further steps. A step is found lost only when
	// its queue has been idle for longer, so its dead letter was there for that search.
	deadSearchLifetime = 3 * time.Second
)

// participant has no list of jobs, because the store compares the due times of its steps with those of a report.
func (p *poller) participant() reconcile.Participant {
	return reconcile.Participant{
		Processes: func(context.Context) []string { return *p.watched.Load() },
		Act: func(ctx context.Context, survey *reconcile.Survey, _ []reconcile.Job) {
			st, err := p.open()
			if err == nil {
				report := model.QueueReport{Process: survey.Process, IdleAt: survey.GoneBefore(IsStepID), EmptyAt: survey.OldestReadyDue()}
				_ = st.Report(ctx, []model.QueueReport{report}) // The store logs its errors.
			}
		},
	}
}

// watchQueues hands the processes that due steps wait for to the reconciler, and tells the store which of them have a worker.
func (p *poller) watchQueues(ctx context.Context, st model.Store, names []string) {
	p.watched.Store(&names)
	if len(names) == 0 || time.Since(p.workersReportedAt) < reconcile.Interval {
		return
	}
	p.workersReportedAt = time.Now()
	p.reconciler.Wake()
	workers, _ := p.Fleet.ReadWorkers(ctx)
	var reports []model.QueueReport
	for _, name := range names {
		hasWorker := slices.ContainsFunc(workers, func(worker fleet.Worker) bool { return worker.Process == name })
		reports = append(reports, model.QueueReport{Process: name, HasWorker: hasWorker})
	}
	_ = st.Report(ctx, reports) // The store logs its errors.
}

// deadSteps are the steps among the dead letters of a process.
type deadSteps struct {
	searched time.Time
	causes   map[model.JobRef]model.Attempt
}

// failDeadLettered fails the lost steps that have a dead letter, and returns the other steps. The
// broker writes one after a TTL or a length limit, and so does a host that knows no workflows.
func (d *driver) failDeadLettered(process string, steps []model.Released) []model.Released {
	if !slices.ContainsFunc(steps, func(step model.Released) bool { return step.Lost }) {
		return steps
	}
	causes := d.deadStepsOf(process)
	dead := model.Effects{Began: time.Now()}
	var events []model.Event
	steps = slices.DeleteFunc(steps, func(step model.Released) bool {
		cause, found := causes[step.JobRef]
		if found {
			events = append(events, model.Event{JobRef: step.JobRef, Kind: model.EventDead, Ended: &cause})
			dead.Withdrawn = append(dead.Withdrawn, step.JobRef)
		}
		return found
	})
	if d.record(d.work.Context(), process, events) == nil { // otherwise their leases expire
		d.withdraw(d.work.Context(), dead)
	}
	return steps
}

func (d *driver) deadStepsOf(process string) map[model.JobRef]model.Attempt {
	d.mu.Lock()
	known := d.dead[process]
	d.mu.Unlock()
	if time.Since(known.searched) < deadSearchLifetime {
		return known.causes
	}
	causes := d.searchDeadLetters(process)
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.dead, func(_ string, found deadSteps) bool { return time.Since(found.searched) >= deadSearchLifetime })
	d.dead[process] = deadSteps{searched: time.Now(), causes: causes}
	return causes
}

// searchDeadLetters ignores errors. A step that it misses is published again.
func (d *driver) searchDeadLetters(process string) map[model.JobRef]model.Attempt {
	ctx, cancel := context.WithTimeout(d.work.Context(), deadSearchTimeout)
	defer cancel()
	causes := map[model.JobRef]model.Attempt{}
	for _, letters := range d.Queues.AllDeadStores(ctx, process) {
		_ = deadops.Select(ctx, letters, deadletter.Filter{}, func(e *deadletter.Entry) error {
			if r := e.Record; r.Job != nil && isStep(r.Job) {
				causes[jobRefOf(r.Job)] = model.Attempt{Number: r.Job.Attempt, Ended: r.At, Reason: r.Reason, Err: errtext.Cut(r.Error, maxErrorBytes)}
			}
			return nil
		})
	}
	return causes
}

const (
	// goneAfter is how long past its due time such a job may be missing from the broker's counts.
	goneAfter = 10 * time.Second
)

// recount removes the jobs of cancelled steps from the counts of a process. With tracking, the
// tracker does that.
func (r *Reader) recount(ctx context.Context, process string, stats *core.QueueStats) {
	st, err := r.open()
	if err != nil || r.Tracker != nil || stats.Ready == nil {
		return
	}
	st = st.Quietly() // The operator of a queue may have no access to the store.
	due, delayed, err := st.CountWithdrawn(ctx, process, model.WithdrawnKept)
	if err != nil {
		return
	}
	atMost := func(count *int64, n int64) bool { return count == nil || *count <= n }
	if due > 0 && *stats.Ready == 0 && atMost(stats.InFlight, 0) && atMost(stats.Delayed, delayed) {
		_, _, _ = st.CountWithdrawn(ctx, process, goneAfter) // repeated by the next call
	}
	fromReady := min(due, *stats.Ready)
	stats.Ready = new(*stats.Ready - fromReady)
	if stats.Delayed != nil { // a due job stays among the delayed ones until a worker moves it
		stats.Delayed = new(max(*stats.Delayed-delayed-(due-fromReady), 0))
	}
}
