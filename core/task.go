package core

import (
	"sync"
	"sync/atomic"
	"time"
)

// task is the engine's state for one delivery.
//
// Ownership passes from the fetcher to the admitter, a worker, the completer and the settler. A
// returning handler can race with the timeout or shutdown that abandons it. The goroutine that
// moves state away from taskRunning decides the job.
type task struct {
	d          *Delivery
	job        *Job
	handlerJob Job // a copy, so that the handler's writes do not affect job
	handler    Handler
	pattern    string // metric label: the pattern that matched
	sequence   *sequence
	flow       *flow
	loss       *lossGroup
	index      int // position in Engine.tasks
	queuedAt   int // the queue's ticks at push; under the queue's mu
	publisher  *Publisher

	isolationDone chan struct{} // non-nil only for an isolated run; closed by endIsolation
	isolationOnce sync.Once
	restoreBody   []byte // the body without the crash counted for an isolated run

	arrival     int64 // position among the engine's deliveries
	ordered     bool  // later jobs must not overtake it
	blocksFetch bool  // counted in completer.requeuing

	staged          bool // a stage applies to it
	*admissionState      // nil unless it is staged or the engine has reserving pools

	bulk  *bulkType // nil unless it runs in a batch
	due   time.Time // if it is ordered: the latest start of its batch
	batch *batch    // that it has joined; set under the batcher's mu

	ctx      runContext
	state    atomic.Int32
	worker   *worker       // set when the handler starts
	deadline atomic.Int64  // unix ns; 0 = no time limit; written under worker.timing
	limit    time.Duration // under worker.timing
	timedOut bool          // under worker.timing

	started time.Time
	waited  time.Duration // see Event.Wait
	cost    time.Duration

	decision   Decision
	tries      int  // failed settlements
	gateExempt bool // see exemptFromGate; guarded by the engine's mu
	deadStored bool // the DeadSink has stored its record
}

// admissionState is the part of a task that the admitter uses.
type admissionState struct {
	tickets     []Ticket // one per stage
	reservation atomic.Pointer[Reservation]
	cancelled   atomic.Bool
	revoked     bool // its lane was revoked during a stage call; guarded by the admitter's mu
	admitted    bool // counted in admitter.admitted
	admittedAt  time.Time
	admission   chan bool // only for a suspected poison job; see awaitAdmission
	rejected    error
	committed   bool // the stages have stored its decision
	completed   bool // they have seen it in Complete

	wait         *Wait // nil unless it waits
	waitsFor     waitKey
	waitingSince time.Time
	announced    string // the reason in its last EventWaiting
}

const (
	taskQueued int32 = iota
	taskRunning
	taskReturned  // the handler returned in time, or never started
	taskAbandoned // the handler's result will be ignored
	taskRequeued  // waited too long for a slot
)

// endIsolation lets the gate reopen once an isolated job has left the engine or its settlement has
// failed.
func (t *task) endIsolation() {
	if t.isolationDone != nil {
		t.isolationOnce.Do(func() { close(t.isolationDone) })
	}
}

// isLost reports whether the source has lost ownership of the delivery.
func (t *task) isLost() bool {
	select {
	case <-t.d.Lost: // never ready if nil
		return true
	default:
		return false
	}
}

// delayLeft returns the remaining delay, which counts from the end of the run, not from
// settlement.
func (t *task) delayLeft() time.Duration {
	if t.decision.Delay == 0 || t.cost == 0 {
		return t.decision.Delay
	}
	return max(t.decision.Delay-time.Since(t.started.Add(t.cost)), 0)
}

// id identifies the job in messages. An undecoded body is identified by its broker position.
func (t *task) id() string {
	if t.job != nil {
		return t.job.ID
	}
	if t.d.Ref != "" {
		return t.d.Ref
	}
	return "(no id)"
}
