package workflow

import (
	"context"
	"fmt"
	"time"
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

	// auditedAtOnce is the most runs in one transaction, which keeps them all locked.
	auditedAtOnce = 16
	// The audit reads this many steps of each run at first, and then in each round trip.
	auditFirstSteps, auditNextSteps = 32, 256
)

// auditor compares the unfinished steps of runs with their leases, and with what hosts have seen of their queues.
type auditor struct {
	*change
	auditRow
	queues map[string]*queueRow
	// readUpTo maps a run to the last step whose outbox entry is announced.
	readUpTo  map[string]int
	isWatched map[string]bool
}

// audit spends one budget on several transactions. After an error it returns the effects of the earlier ones.
func (t *tables) audit(ctx context.Context, runs []string, endsRound bool) (effects, error) {
	all, budget := effects{began: time.Now()}, t.budget
	for {
		part := runs[:min(len(runs), auditedAtOnce)]
		runs = runs[len(part):]
		var left float64
		var goesOn bool
		e, err := t.change(ctx, func(c *change) {
			c.budget = budget
			a := newAuditor(c, part)
			isDone := a.auditAll(part)
			goesOn, left = isDone && len(runs) > 0, c.budget
			a.savePosition(goesOn, isDone && !goesOn && endsRound)
			c.advanceAll()
		})
		all.include(e)
		if err != nil || !goesOn {
			return all, err
		}
		budget = left
	}
}

// include adds the effects that an audit can have.
func (e *effects) include(next effects) {
	for process, steps := range next.released {
		if e.released == nil {
			e.released = map[string][]released{}
		}
		e.released[process] = append(e.released[process], steps...)
	}
	e.withdrawn = append(e.withdrawn, next.withdrawn...)
	e.more = append(e.more, next.more...)
	e.notices = append(e.notices, next.notices...)
	e.auditing = next.auditing
}

func newAuditor(c *change, runs []string) *auditor {
	lockAudit(c.tx)
	c.lock(runs...)
	auditRows.Load(c.tx, auditRow{})
	a := &auditor{change: c, queues: readQueues(c.tx), readUpTo: map[string]int{}, isWatched: map[string]bool{}}
	a.auditRow, _ = auditRows.Get(c.tx, auditRow{})
	if a.RoundAt.IsZero() {
		a.RoundAt = c.now()
	}
	// After an outage, hosts need time to renew their leases and to report their workers.
	if c.now().Sub(a.AuditedAt).Abs() > leaseTime {
		a.GaplessSince = c.now()
	}
	a.readFirstSteps(runs)
	return a
}

// readFirstSteps lets small workflows share their round trips.
func (a *auditor) readFirstSteps(runs []string) {
	var running []workflowRow
	for _, run := range runs {
		w, _ := workflowRows.Get(a.tx, workflowRow{Run: run})
		if w.State == Running {
			running = append(running, w)
			a.announce(run, max(w.AuditStep, 1), min(w.AuditStep+auditFirstSteps, w.Steps))
		}
	}
	for _, w := range running {
		a.readSteps(w.Run, max(w.AuditStep, 1), min(w.AuditStep+auditFirstSteps, w.Steps))
	}
}

// readSteps also announces their outbox entries.
func (a *auditor) readSteps(run string, first, last int) {
	a.announce(run, first, last)
	for index := first; index <= last; index++ {
		s, _ := stepRows.Get(a.tx, stepRow{Run: run, Step: index})
		if s.State == jobReleased {
			outboxRows.Load(a.tx, s.outboxEntry(time.Time{}))
		}
	}
	a.readUpTo[run] = last
}

// auditAll reports false if the budget has ended first.
func (a *auditor) auditAll(runs []string) bool {
	for _, run := range runs {
		w := a.open(run)
		a.budget -= 2
		if w == nil || w.State == submitting {
			continue
		}
		if w.State == Running && !a.auditRun(w) {
			return false
		}
		a.DoneUpTo = w.CreatedAt
	}
	return true
}

// savePosition keeps the turn with this host if its call goes on.
func (a *auditor) savePosition(goesOn, endsRound bool) {
	a.AuditedAt = a.now()
	a.effects.auditing = !endsRound
	switch {
	case endsRound:
		for process, queue := range a.queues {
			if !a.isWatched[process] && queue.WatchedAt.Before(a.RoundAt) {
				queueRows.Delete(a.tx, *queue)
			}
		}
		a.NextTurnAt = a.now().Add(roundPause)
		a.RoundAt = time.Time{}
		a.DoneUpTo = time.Time{}
	case !goesOn:
		a.NextTurnAt = a.now()
	}
	_, exists := auditRows.Get(a.tx, auditRow{})
	if exists || hasTotals(a.tx) {
		auditRows.Put(a.tx, a.auditRow)
	}
}

// auditRun reports false if the budget has ended first. The run then remembers where to continue.
func (a *auditor) auditRun(w *openWorkflow) bool {
	index := max(w.AuditStep, 1)
	for ; index <= w.Steps && a.budget > 0; index++ {
		if index > a.readUpTo[w.Run] {
			a.readSteps(w.Run, index, min(index+auditNextSteps-1, w.Steps))
		}
		a.budget -= 0.25
		s := w.step(index)
		if !s.State.isActive() {
			continue
		}
		a.budget--
		queue := a.check(w, s)
		if queue != nil && a.now().Sub(later(queue.ServedAt, a.GaplessSince)) > stallTime {
			w.AuditStalled = s.Process
		}
	}
	if index <= w.Steps {
		w.AuditStep = index
		return false
	}
	if w.AuditStalled != "" && w.StalledProcess == "" {
		a.notify(noticeStalled, w.ID, w.AuditStalled)
	}
	w.setStalled(w.AuditStalled)
	w.AuditStep = 0
	w.AuditStalled = ""
	w.ownsWork = w.ownsWork || isFromWrongClock(w.WorkLeasedUntil, a.now())
	return true
}

// check returns the queue that a step is waiting for, or nil if it runs or is not due.
func (a *auditor) check(w *openWorkflow, s *node) *queueRow {
	if s.State.isRunning() && s.LeaseOwner != "" {
		// The broker usually delivers the job of a crashed worker again by itself.
		if a.now().Sub(later(s.leaseEnd(a.now()), a.GaplessSince)) > leaseTime {
			w.sendAgain(s, 1)
		}
		return nil
	}
	job, known := s.atBroker()
	if !known {
		if w.isUnpublished(s) {
			return a.watch(s.Process)
		}
		job.due = a.now()
		if s.State == jobReleased {
			job.due = job.due.Add(s.Delay)
		}
		s.setAtBroker(job)
	}
	if job.due.After(a.now()) {
		return nil
	}
	queue := a.watch(s.Process)
	wasIdle := queue.IdleAt.After(job.due.Add(idleGrace))
	wasEmpty := queue.EmptyAt.After(job.due.Add(emptyGrace)) && !s.State.isRunning()
	switch {
	case !wasIdle && !wasEmpty || w.isUnpublished(s):
		return queue
	case !wasIdle:
		w.sendAgain(s, max(job.timesLost, 1))
	case job.timesLost < maxResends:
		w.sendAgain(s, job.timesLost+1)
	default:
		w.giveUp(s)
	}
	return nil
}

// watch asks hosts for reports about a process.
func (a *auditor) watch(process string) *queueRow {
	if a.queues[process] == nil {
		a.queues[process] = &queueRow{Process: process, ServedAt: a.now()}
	}
	queue := a.queues[process]
	if !a.isWatched[process] {
		queue.WatchedAt = a.now()
		a.isWatched[process] = true
		queueRows.Put(a.tx, *queue)
	}
	return queue
}

func (w *openWorkflow) isUnpublished(s *node) bool {
	if s.State != jobReleased {
		return false
	}
	entry, found := outboxRows.Get(w.tx, s.outboxEntry(time.Time{}))
	if found && isFromWrongClock(entry.LeasedUntil, w.now()) {
		outboxRows.Put(w.tx, s.outboxEntry(w.now()))
	}
	return found
}

// sendAgain puts a step in its outbox, from which any host that has its process publishes it.
func (w *openWorkflow) sendAgain(s *node, timesLost int) {
	job, _ := s.atBroker()
	s.setAtBroker(brokerJob{due: w.now(), timesLost: timesLost, attempt: job.attempt})
	s.endLease()
	w.requeue(s, jobReleased)
	if s.State == jobReleased {
		outboxRows.Put(w.tx, s.outboxEntry(w.now()))
		w.notify(noticeLost, w.ID, s.Process)
	}
}

func (w *openWorkflow) giveUp(s *node) {
	cause := fmt.Sprintf("its job was published %d times and left the queue of %s without an outcome: "+
		"the broker drops it, or a program other than a current host consumes it", maxResends+1, s.Process)
	s.setAttempt(&attempt{ended: w.now(), reason: "lost", err: cause})
	w.withdraw(s)
	w.finish(s, jobFailed)
}
