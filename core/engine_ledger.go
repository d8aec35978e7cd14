package core

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
)

// ledger lists the deliveries that are in flight, from Receive until they are settled or lost. It
// holds none of them. The fetch budget, the gate and a shutdown depend on its counts.
type ledger struct {
	gate    *suspectgate.Member
	drained chan struct{} // capacity 1; signalled when undecided, reporting or the tasks reach 0

	size      atomic.Int64 // len(tasks)
	meanSize  atomic.Int64 // bytes per task; 0 without tasks
	undecided atomic.Int64 // tasks that have not reached the settler
	reporting atomic.Int64 // decided tasks that wait for Extension.Report
	requeuing atomic.Int64 // ordered tasks that are on their way back to the broker
	finished  atomic.Int64
	// overlapping counts the tasks that have ended, and in whose place others may be fetched.
	overlapping atomic.Int64

	mu        sync.Mutex // taken before the gate's
	tasks     []*task    // unordered
	bytes     int        // total size of the tasks' bodies
	receiving bool       // a Receive is in progress
	gated     int        // this engine's share of the gate's count
}

// ledgerEntry is the part of a task that belongs to the ledger.
type ledgerEntry struct {
	index       int  // position in ledger.tasks
	bodySize    int  // counted in ledger.bytes
	gateExempt  bool // see exemptFromGate
	requeuing   bool // counted in ledger.requeuing
	overlapping bool // counted in ledger.overlapping
}

func newLedger(gate *suspectgate.Member) *ledger {
	return &ledger{gate: gate, drained: make(chan struct{}, 1)}
}

// beginReceive counts a Receive as in flight, because its deliveries will be. It reports false if
// the gate is closed.
func (l *ledger) beginReceive() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.receiving = l.gate.Enter()
	if l.receiving {
		l.gated++
	}
	return l.receiving
}

// endReceive replaces the Receive with its deliveries.
func (l *ledger) endReceive(tasks []*task) {
	l.undecided.Add(int64(len(tasks)))
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range tasks {
		t.index = len(l.tasks)
		l.tasks = append(l.tasks, t)
		l.bytes += t.bodySize
	}
	l.receiving = false
	l.addToGateLocked(len(tasks) - 1)
	l.resizedLocked()
}

// remove removes tasks that are settled or lost.
func (l *ledger) remove(tasks []*task) {
	l.finished.Add(int64(len(tasks)))
	l.mu.Lock()
	defer l.mu.Unlock()
	gated := 0
	for _, t := range tasks {
		last := len(l.tasks) - 1
		moved := l.tasks[last]
		moved.index = t.index
		l.tasks[t.index] = moved
		l.tasks[last] = nil
		l.tasks = l.tasks[:last]
		l.bytes -= t.bodySize
		if t.requeuing {
			l.requeuing.Add(-1)
		}
		if t.overlapping {
			l.overlapping.Add(-1)
		}
		if !t.gateExempt {
			gated++
		}
	}
	l.addToGateLocked(-gated)
	l.resizedLocked()
}

func (l *ledger) resizedLocked() {
	l.size.Store(int64(len(l.tasks)))
	l.meanSize.Store(int64(l.bytes / max(len(l.tasks), 1)))
	if len(l.tasks) == 0 {
		notify.Wake(l.drained)
	}
}

// addUndecided is called when tasks reach the settler, or return from it.
func (l *ledger) addUndecided(n int) {
	if l.undecided.Add(int64(n)) == 0 {
		notify.Wake(l.drained)
	}
}

func (l *ledger) addReporting(n int64) {
	if l.reporting.Add(n) == 0 {
		notify.Wake(l.drained)
	}
}

// markRequeuing counts an ordered task as requeuing until it is removed.
func (l *ledger) markRequeuing(t *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.requeuing = true
	l.requeuing.Add(1)
}

// markOverlapping counts a task as overlapping until it is removed.
func (l *ledger) markOverlapping(t *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.overlapping = true
	l.overlapping.Add(1)
}

// exemptFromGate stops the gate from counting a task whose outcome cannot be stored. Its handler
// has ended and cannot crash the process. An outage of its broker, store or DeadSink must not
// delay an isolated run in any engine, or the jobs that follow it.
func (l *ledger) exemptFromGate(t *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !t.gateExempt {
		t.gateExempt = true
		l.addToGateLocked(-1)
	}
}

// addToGateLocked never subtracts more than the engine's share, which is 0 after close.
func (l *ledger) addToGateLocked(n int) {
	n = max(n, -l.gated)
	l.gated += n
	l.gate.Add(n)
}

// replaceDelivery gives a task the delivery that Isolate has returned.
func (l *ledger) replaceDelivery(t *task, d *Delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.delivery = d
}

func (l *ledger) deliveries() []*Delivery {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slicex.Map(l.tasks, func(t *task) *Delivery { return t.delivery })
}

// each calls visit under the ledger's lock.
func (l *ledger) each(visit func(*task)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.tasks {
		visit(t)
	}
}

// requestYield makes the jobs of lanes yield at their next checkpoint.
func (l *ledger) requestYield(lanes []Lane) {
	l.each(func(t *task) {
		if slices.Contains(lanes, t.delivery.Lane) {
			t.mustYield.Store(true)
		}
	})
}

func (l *ledger) allDecided() bool { return l.undecided.Load() == 0 }

func (l *ledger) allReported() bool { return l.reporting.Load() == 0 }

// holdsNoJob is isEmpty, but ignores a Receive in progress.
func (l *ledger) holdsNoJob() bool { return l.size.Load() == 0 }

func (l *ledger) isEmpty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.tasks) == 0 && !l.receiving
}

// close returns the remaining tasks, and keeps them from blocking the gate of the other engines.
func (l *ledger) close() []*task {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addToGateLocked(-l.gated)
	return slices.Clone(l.tasks)
}
