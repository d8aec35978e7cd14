package core

import (
	"slices"

	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/internal/notify"
)

// A delivery is in flight from Receive until it is settled or lost. The fetch window, lane flow
// control, the gate and shutdown all depend on the counts that this file maintains.

// newTasks registers deliveries with the engine.
func (e *Engine) newTasks(ds []*Delivery) []*task {
	e.undecided.Add(int64(len(ds)))
	tasks := make([]*task, len(ds))
	for i, d := range ds {
		e.arrivals++
		tasks[i] = &task{d: d, arrival: e.arrivals, publisher: e.cfg.Publisher, pattern: "other"}
		if e.admitter != nil && len(e.admitter.pools) > 0 {
			e.issueTickets(tasks[i])
		}
		if d.Lost != nil {
			tasks[i].loss = e.loss.join(d.Lost)
		}
	}
	var full []Lane
	e.mu.Lock()
	e.sizeLanesLocked()
	for _, t := range tasks {
		e.tasks.add(t)
		var isFull bool
		if t.flow, isFull = e.flows.add(t.d.Lane); isFull && !slices.Contains(full, t.d.Lane) {
			full = append(full, t.d.Lane)
		}
	}
	e.mu.Unlock()
	e.syncLanePauses(full)
	return tasks
}

// decide records a task's decision and passes it on for completion and settlement. It unblocks the
// ordering key, unless an abandoned handler is still running.
func (e *Engine) decide(t *task, d Decision) {
	if err := fault.At(fault.EngineDecided); err != nil {
		d = released()
	}
	if d.Next != nil {
		d.Next = d.Next.dueAfter(d.Delay)
	}
	t.decision = d
	e.decRunnable(t.flow)
	abandoned := t.state.Load() == taskAbandoned
	if t.admissionState != nil {
		e.admitter.vacate(t)
		if t.admission != nil {
			close(t.admission)
		}
	}
	e.complete(t)
	if t.sequence != nil && !abandoned {
		e.advanceSequence(t.sequence, d.Verdict == VerdictRelease && t.batch != nil)
	}
}

// decided decrements the count of deliveries that a shutdown waits for.
func (e *Engine) decided() {
	if e.undecided.Add(-1) == 0 {
		notify.Wake(e.idle)
	}
}

// dropLost removes a delivery that the source no longer owns.
func (e *Engine) dropLost(t *task) {
	e.emitTask(EventStale, t, nil)
	e.leave([]*task{t})
	e.decided()
}

// leave removes settled, stale or lost tasks from the in-flight counts of the engine, the gate and
// their lanes.
func (e *Engine) leave(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	var resume []Lane
	gated := 0
	e.mu.Lock()
	for _, t := range tasks {
		e.tasks.remove(t)
		if t.blocksFetch {
			e.completer.requeuing.Add(-1)
		}
		if !t.gateExempt {
			gated++
		}
		if e.flows.remove(t.flow) {
			resume = append(resume, t.d.Lane)
		}
	}
	e.addInFlightLocked(-len(tasks))
	e.leaveGateLocked(gated)
	e.mu.Unlock()
	for _, t := range tasks {
		e.loss.leave(t.loss)
		t.endIsolation()
	}
	e.finished.Add(int64(len(tasks)))
	e.syncLanePauses(resume)
	e.wakeFetcher()
}

// exemptFromGate stops the gate from counting a task whose settlement failed. Its handler has
// ended and cannot crash the process. An outage of its broker or DeadSink must not delay an
// isolated run in any engine, or the jobs that follow it.
func (e *Engine) exemptFromGate(t *task) {
	e.mu.Lock()
	if !t.gateExempt {
		t.gateExempt = true
		e.leaveGateLocked(1)
	}
	e.mu.Unlock()
	t.endIsolation()
}

// leaveGateLocked subtracts n from the gate's count. It has no effect after closeSource, which has
// already subtracted this engine's share.
func (e *Engine) leaveGateLocked(n int) {
	n = min(n, e.gated)
	e.gated -= n
	e.gate.add(-n)
}

// addInFlightLocked adjusts inFlight and notifies the callers of whenEmpty at zero.
func (e *Engine) addInFlightLocked(n int) {
	e.inFlight += n
	if e.inFlight == 0 {
		for _, ch := range e.empty {
			close(ch)
		}
		e.empty = nil
	}
}

// whenEmpty returns a channel that is closed once nothing is in flight.
func (e *Engine) whenEmpty() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	ch := make(chan struct{})
	if e.inFlight == 0 {
		close(ch)
	} else {
		e.empty = append(e.empty, ch)
	}
	return ch
}

// taskSet is an unordered set with constant-time removal.
type taskSet []*task

func (s *taskSet) add(t *task) {
	t.index = len(*s)
	*s = append(*s, t)
}

func (s *taskSet) remove(t *task) {
	last := len(*s) - 1
	moved := (*s)[last]
	(*s)[t.index], moved.index = moved, t.index
	(*s)[last] = nil
	*s = (*s)[:last]
}
