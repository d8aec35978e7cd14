package core

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// task is the engine's state for one delivery. It has one owner at a time, which its phase names.
// Unless a field says otherwise, only the owner uses it. The flags stand together to save padding.
type task struct {
	settings     *settings
	currentPhase atomic.Int32
	isNew        bool // a decoder has made the job of another program's message
	isEarly      bool // it is such a job, and has arrived before it is due
	keyed        bool // the broker has filed it under a key
	ordered      bool // later jobs must not overtake it
	staged       bool // a stage applies to it

	// Set by the fetcher.
	delivery  *Delivery // the isolator may replace it, under the ledger's lock
	arrival   int64     // position among the engine's deliveries
	lane      *lane     // nil if the source has no lanes
	loss      *lossGroup
	job       *Job // nil until it is decoded, and for a malformed body
	malformed error
	handler   Handler
	pattern   string // metric label: the pattern that matched

	ledgerEntry // guarded by the ledger's lock
	crashState

	sequence *sequence // set while the later jobs of its key wait for it, or it waits for earlier ones

	*admissionState // nil unless it is staged or uses a reserving pool

	bulk *bulkType // nil unless it runs in a batch
	// bulkStart is the latest start of its batch. It applies only to an ordered task.
	bulkStart time.Time
	batch     *batch // nil until it has joined a batch

	runState

	checkpointer atomic.Pointer[checkpointer] // any goroutine may set it, once
	progress     atomic.Pointer[progress]     // any goroutine may set it, once
	mustYield    atomic.Bool                  // any goroutine may set it; see ErrYield
	quiet        bool                         // it is requeued as a surplus, which has no eventkind.Finished
	reported     bool                         // see Extension.Report
	inDeadSink   bool

	decision      Decision
	failedSettles int
}

// crashState is the part of a task that concerns the detection of poison jobs.
type crashState struct {
	found            int    // the part of Delivery.Found that counts against the job
	deliveredCrashes int    // meta.crashes of the delivered envelope
	recoveries       int    // meta.crashRecoveries of the delivered envelope
	restoreBody      []byte // the body without the crash that was counted in advance
	forgivable       bool   // any progress clears found; see maxForgiven
	suspect          bool   // it must run alone
	replaced         bool   // Isolate has stored a copy, so the delivery needs no settlement
	stale            bool   // the source has returned ErrStale

	isolationDone chan struct{} // capacity 1; set when the task gets the gate
	hasGate       atomic.Bool   // the isolator sets it

	custody *jobrun.Custody // nil unless the witness has been asked about it
	givenUp atomic.Bool     // the witness has been told of its end; any goroutine may set it
}

// admissionState is the part of a task that the stages and pools need.
type admissionState struct {
	tickets     []Ticket                           // one per stage
	reservation atomic.Pointer[jobrun.Reservation] // the handler may take it
	cancelled   atomic.Bool                        // a stage may set it at any time
	withdrawn   bool                               // it must be requeued after the stage call; guarded by the admitter's lock
	admitted    bool                               // counted in admitter.admitted
	admittedAt  time.Time
	rejected    error
	committed   bool // the stages have stored its decision
	completed   bool // the stages have seen it in Complete

	wait         *Wait // why it cannot start; nil if nothing has refused it
	waitsFor     waitKey
	waitingSince time.Time
	announced    string // the reason in its last eventkind.Waiting

	waitsForOwnKey bool
	// keyRest is how long its key rests once it is requeued.
	keyRest time.Duration
}

// runState is the part of a task that a worker fills in.
type runState struct {
	ctx        runContext
	handlerJob Job // a copy, so that the handler's writes do not affect the task's job
	ownRun     run // saves an allocation for a job that runs outside a batch

	waited time.Duration // see Event.Wait
	cost   time.Duration

	finishing atomic.Bool           // the handler has called jobrun.FinishInTx
	refusal   atomic.Pointer[error] // why the latest jobrun.FinishInTx was refused

	// A returning handler races with the timer or shutdown that abandons it. Both take the
	// worker's lock, and the first of them sets one of these and decides the job.
	returned, abandoned bool
}

func byArrival(a, b *task) int { return cmp.Compare(a.arrival, b.arrival) }

// extract removes the tasks that match from a list and returns them.
func extract(list *[]*task, match func(*task) bool) (removed []*task) {
	*list = slices.DeleteFunc(*list, func(t *task) bool {
		if !match(t) {
			return false
		}
		removed = append(removed, t)
		return true
	})
	return removed
}

// staysInMemory reports whether later jobs would overtake the task if it waited at the broker.
func (t *task) staysInMemory() bool { return t.ordered && !t.keyed }

// staysFirst implements Settlement.StaysFirst.
func (t *task) staysFirst() bool {
	if !t.keyed {
		return false
	}
	waitsForLimit := t.ordered && t.decision.Wait != nil
	return t.decision.Verdict == VerdictRelease || waitsForLimit || t.blocksKey()
}

// isIsolated reports whether the gate was closed for this task.
func (t *task) isIsolated() bool { return t.isolationDone != nil }

// endIsolation lets the gate reopen once an isolated job has left the engine or its settlement has
// failed.
func (t *task) endIsolation() {
	notify.Wake(t.isolationDone) // does nothing if it is nil
}

// isLost reports whether the source has lost ownership of the delivery.
func (t *task) isLost() bool { return notify.IsClosed(t.delivery.Lost) || t.stale }

// isRedelivered is Ticket.Redelivered.
func (t *task) isRedelivered() bool {
	return t.delivery.Found.N > 0 || t.delivery.Charged || t.recoveries > 0
}

func (t *task) isCancelled() bool { return t.staged && t.cancelled.Load() }

// obstacle returns the decision for a job that was cancelled or lost, or has expired, since it was
// decoded. ok is false if the job may still start.
func (t *task) obstacle() (d Decision, ok bool) {
	_, expires := t.job.Meta.Deadline()
	switch {
	case t.isCancelled():
		return cancelled(), true
	case t.isLost(), notify.IsClosed(t.delivery.Lapsed):
		return released(), true
	case expires:
		return t.settings.policy.Before(t.job, time.Now())
	}
	return Decision{}, false
}

func (t *task) isObstructed() bool {
	_, ok := t.obstacle()
	return ok
}

// delayLeft returns the remaining delay, which counts from the end of the run, not from
// settlement.
func (t *task) delayLeft() time.Duration {
	if t.decision.Delay == 0 || t.cost == 0 {
		return t.decision.Delay
	}
	return max(t.decision.Delay-time.Since(t.ctx.run.started.Add(t.cost)), 0)
}

// size is that of the body, or of the payload if decoding has made that larger.
func (t *task) size() int {
	if t.job == nil {
		return len(t.delivery.Body)
	}
	return max(len(t.delivery.Body), len(t.job.Payload))
}

// id identifies the job in messages. An undecoded body is identified by its broker position.
func (t *task) id() string {
	if t.job != nil {
		return t.job.ID
	}
	return cmp.Or(t.delivery.Ref, "(no id)")
}
