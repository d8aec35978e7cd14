package tablestore

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

const (
	roundPause = 3 * time.Second
	// idleGrace is the time that a due job may take to get from the delayed ones to its queue.
	idleGrace = 2 * time.Second
	// A queue that is never idle proves no loss, because a worker may hold the job. Sending it again is
	// still safe, so that is done after emptyGrace, and without limit.
	emptyGrace = 5 * time.Minute
	maxResends = 3
	stallTime  = 25 * time.Second

	// reconciledAtOnce is the most runs in one transaction, which keeps them all locked.
	reconciledAtOnce = 16
	// The reconciler reads this many steps of each run at first, and then in each round trip.
	reconcileFirstSteps, reconcileNextSteps = 32, 256
)

// reconciler compares the unfinished steps of runs with their leases, and with what hosts have seen of their queues.
type reconciler struct {
	*change
	reconcilerRow
	queues map[string]*queueRow
	// readUpTo maps a run to the last step whose unpublished entry is prefetched.
	readUpTo  map[string]int
	isWatched map[string]bool
}

// Reconcile spends one budget on several transactions. After an error it returns the effects of the earlier ones.
func (t *tables) Reconcile(ctx context.Context, runs []string, endsRound bool) (model.Effects, error) {
	all, budget := model.Effects{Began: time.Now()}, t.limits.Budget
	for {
		part := runs[:min(len(runs), reconciledAtOnce)]
		runs = runs[len(part):]
		var left float64
		var goesOn bool
		e, err := t.change(ctx, func(c *change) {
			c.budget = budget
			r := newReconciler(c, part)
			isDone := r.reconcileAll(part)
			goesOn, left = isDone && len(runs) > 0, c.budget
			r.savePosition(goesOn, isDone && !goesOn && endsRound)
			c.advanceAll()
		})
		all.Include(e)
		if err != nil || !goesOn {
			return all, err
		}
		budget = left
	}
}

func newReconciler(c *change, runs []string) *reconciler {
	lockReconciler(c.tx)
	c.lock(runs...)
	reconcilerRows.Load(c.tx, reconcilerRow{})
	r := &reconciler{change: c, queues: readQueues(c.tx), readUpTo: map[string]int{}, isWatched: map[string]bool{}}
	r.reconcilerRow, _ = reconcilerRows.Get(c.tx, reconcilerRow{})
	if r.RoundAt.IsZero() {
		r.RoundAt = c.now()
	}
	// After an outage, hosts need time to renew their leases and to report their workers.
	if c.now().Sub(r.ReconciledAt).Abs() > LeaseTime {
		r.GaplessSince = c.now()
	}
	r.readFirstSteps(runs)
	return r
}

// readFirstSteps lets small workflows share their round trips.
func (r *reconciler) readFirstSteps(runs []string) {
	var running []WorkflowRow
	for _, run := range runs {
		w, _ := WorkflowRows.Get(r.tx, WorkflowRow{Run: run})
		if w.State == model.Running {
			running = append(running, w)
			r.prefetchSteps(run, max(w.ReconcileStep, 1), min(w.ReconcileStep+reconcileFirstSteps, w.Steps))
		}
	}
	for _, w := range running {
		r.readSteps(w.Run, max(w.ReconcileStep, 1), min(w.ReconcileStep+reconcileFirstSteps, w.Steps))
	}
}

// readSteps also prefetches their unpublished entries.
func (r *reconciler) readSteps(run string, first, last int) {
	r.prefetchSteps(run, first, last)
	for index := first; index <= last; index++ {
		s, _ := stepRows.Get(r.tx, stepRow{Run: run, Step: index})
		if s.State == jobReleased {
			unpublishedRows.Load(r.tx, s.unpublishedEntry(time.Time{}))
		}
	}
	r.readUpTo[run] = last
}

// reconcileAll reports false if the budget has ended first.
func (r *reconciler) reconcileAll(runs []string) bool {
	for _, run := range runs {
		w := r.open(run)
		r.budget -= 2
		if w == nil || w.State == submitting {
			continue
		}
		if w.State == model.Running && !r.reconcileRun(w) {
			return false
		}
		r.DoneUpTo = w.CreatedAt
	}
	return true
}

// savePosition keeps the claim with this host if its call goes on.
func (r *reconciler) savePosition(goesOn, endsRound bool) {
	r.ReconciledAt = r.now()
	r.effects.Reconciling = !endsRound
	switch {
	case endsRound:
		for process, queue := range r.queues {
			if !r.isWatched[process] && queue.WatchedAt.Before(r.RoundAt) {
				queueRows.Delete(r.tx, *queue)
			}
		}
		r.NextClaimAt = r.now().Add(roundPause)
		r.RoundAt = time.Time{}
		r.DoneUpTo = time.Time{}
	case !goesOn:
		r.NextClaimAt = r.now()
	}
	_, exists := reconcilerRows.Get(r.tx, reconcilerRow{})
	if exists || hasTotals(r.tx) {
		reconcilerRows.Put(r.tx, r.reconcilerRow)
	}
}

// reconcileRun reports false if the budget has ended first. The run then remembers where to continue.
func (r *reconciler) reconcileRun(w *openWorkflow) bool {
	index := max(w.ReconcileStep, 1)
	for ; index <= w.Steps && r.budget > 0; index++ {
		if index > r.readUpTo[w.Run] {
			r.readSteps(w.Run, index, min(index+reconcileNextSteps-1, w.Steps))
		}
		r.budget -= 0.25
		s := w.step(index)
		if !s.State.isActive() {
			continue
		}
		r.budget--
		queue := r.check(w, s)
		if queue != nil && r.now().Sub(model.Later(queue.ServedAt, r.GaplessSince)) > stallTime {
			w.ReconcileStalled = s.Process
		}
	}
	if index <= w.Steps {
		w.ReconcileStep = index
		return false
	}
	if w.ReconcileStalled != "" && w.StalledProcess == "" {
		r.notify(model.NoticeStalled, w.ID, w.ReconcileStalled)
	}
	w.setStalled(w.ReconcileStalled)
	w.ReconcileStep = 0
	w.ReconcileStalled = ""
	w.ownsWork = w.ownsWork || isFromWrongClock(w.WorkLeasedUntil, r.now())
	return true
}

// check returns the queue that a step is waiting for, or nil if it runs or is not due.
func (r *reconciler) check(w *openWorkflow, s *node) *queueRow {
	if s.State.isRunning() && s.LeaseOwner != "" {
		// The broker usually delivers the job of a crashed worker again by itself. After an outage, its lease starts again too.
		if r.now().Sub(model.Later(s.leaseEnd(r.now()), r.GaplessSince.Add(LeaseTime))) > LeaseTime {
			sendAgain(w, s, 1)
		}
		return nil
	}
	job, known := s.atBroker()
	if !known {
		if isUnpublished(w, s) {
			return r.watch(s.Process)
		}
		job.due = r.now()
		if s.State == jobReleased {
			job.due = job.due.Add(s.Delay)
		}
		s.setAtBroker(job)
	}
	if job.due.After(r.now()) {
		return nil
	}
	queue := r.watch(s.Process)
	wasIdle := queue.IdleAt.After(job.due.Add(idleGrace))
	wasEmpty := queue.EmptyAt.After(job.due.Add(emptyGrace)) && !s.State.isRunning()
	switch {
	case (!wasIdle && !wasEmpty) || isUnpublished(w, s):
		return queue
	case !wasIdle:
		sendAgain(w, s, max(job.timesLost, 1))
	case job.timesLost < maxResends:
		sendAgain(w, s, job.timesLost+1)
	default:
		giveUp(w, s)
	}
	return nil
}

// watch asks hosts for reports about a process.
func (r *reconciler) watch(process string) *queueRow {
	if r.queues[process] == nil {
		r.queues[process] = &queueRow{Process: process, ServedAt: r.now()}
	}
	queue := r.queues[process]
	if !r.isWatched[process] {
		queue.WatchedAt = r.now()
		r.isWatched[process] = true
		queueRows.Put(r.tx, *queue)
	}
	return queue
}

func isUnpublished(w *openWorkflow, s *node) bool {
	if s.State != jobReleased {
		return false
	}
	entry, found := unpublishedRows.Get(w.tx, s.unpublishedEntry(time.Time{}))
	if found && isFromWrongClock(entry.LeasedUntil, w.now()) {
		unpublishedRows.Put(w.tx, s.unpublishedEntry(w.now()))
	}
	return found
}

// sendAgain lists a step as unpublished, so any host that has its process publishes it.
func sendAgain(w *openWorkflow, s *node, timesLost int) {
	job, _ := s.atBroker()
	s.setAtBroker(brokerJob{due: w.now(), timesLost: timesLost, attempt: job.attempt})
	s.endLease()
	w.requeue(s, jobReleased)
	if s.State == jobReleased {
		unpublishedRows.Put(w.tx, s.unpublishedEntry(w.now()))
		w.notify(model.NoticeLost, w.ID, s.Process)
	}
}

func giveUp(w *openWorkflow, s *node) {
	cause := fmt.Sprintf("its job was published %d times and left the queue of %s without an outcome: "+
		"the broker drops it, or a program other than a current host consumes it", maxResends+1, s.Process)
	s.setAttempt(&model.Attempt{Ended: w.now(), Reason: "lost", Err: cause})
	w.withdraw(s)
	w.finish(s, jobFailed)
}
