package core

import (
	"context"
	"time"
)

// Stage is a feature's part in admission and completion. Every field may be nil.
//
// The engine calls the stages of a process concurrently, a batch at a time. One stage can be
// in Admit and Complete at once, but never with the same ticket. A call must end soon after
// its context and must not keep the slice.
type Stage struct {
	// By names the key by which the stage groups jobs, as Job.KeyBy reads it. The engine warns while they have none.
	By string
	// Applies limits the stage to some jobs, and must be fast. A job to which no stage applies
	// skips admission. Such a stage gets no health checks.
	Applies func(*Job) bool
	// Volatile means that the answer of Applies changes over time. A job to which the stage did not
	// apply is then asked about again just before its start.
	Volatile bool
	// Unpaced means that other jobs wait for the outcomes of the stage's jobs, so a busy engine does not collect those first.
	Unpaced bool
	// Attach is called before the first Admit. Its argument makes the jobs that wait for a
	// Wait.Key try again now. It does not block, and may be called from any goroutine.
	Attach func(wake func(key string))
	// Admit obtains the leases, permits and rate tokens that let the jobs start now. It marks the
	// tickets that cannot start with Cancel, Reject or Wait; the mark of the earliest stage
	// counts. A job that waits is presented to all stages again.
	//
	// After an error all the jobs wait and the process is not ready. An idle engine calls
	// Admit without tickets as a health check.
	Admit func(context.Context, []*Ticket) error
	// Begin is the last check of an admitted job, just before its handler. It is called concurrently and
	// must not block. If it reports false, the job is admitted again.
	Begin func(*Ticket) bool
	// Release undoes Admit for jobs that have to wait after all.
	Release func(context.Context, []*Ticket)
	// Postpone returns a delay for each job that this stage made wait and that returns to
	// the broker. With a nil result, the delay is the job's Wait.Retry.
	Postpone func(context.Context, []*Ticket) []time.Duration
	// Ended sees the end of every handler run at once, whether or not the stage applies to the job.
	// It is called concurrently and must not block. If it returns a Wait for a run that has failed,
	// the job keeps its attempt. It is postponed for Wait.Retry, or requeued if it is ordered.
	Ended func(Run) *Wait
	// Commit stores outcomes that must not be lost, before Complete sees them. After an error
	// its jobs stay unsettled, the process is not ready, and Commit is repeated. Other jobs go
	// on. A shutdown that has timed out requeues such jobs. Commit sees a ticket again if its
	// decision changes afterwards, so it must be safe to repeat.
	Commit func(context.Context, []*Ticket) error
	// Complete sees the end of every decoded delivery before the broker does, whether or
	// not it was admitted. It frees the tickets' remaining resources. It sees a ticket a second
	// time if the broker refuses the retry as too large, which makes it a dead letter.
	Complete func(context.Context, []*Ticket)
	// Confirm follows Complete, and returns nil once the outcomes that Complete has written are stored. After an
	// error its jobs are held as for Commit. It does not see the jobs that are requeued or lost.
	Confirm func(context.Context, []*Ticket) error
	// Recheck cancels admitted jobs that must not start after all. The engine calls it before a
	// bulk call whose jobs have waited, before a suspected poison job that has waited to run alone,
	// and after a slow Admit of another stage. That may be during Complete for the same tickets.
	// After an error the jobs wait.
	Recheck func(context.Context, []*Ticket) error
	// WorkKey returns what is equal for the jobs of which the stage lets only one succeed. After a
	// crash, the stage learns late of a job that jobrun.FinishInTx has finished. Until then, jobrun.FinishInTx
	// refuses the other jobs of its key. The earliest stage with this function counts.
	WorkKey func(*Job) string
	// Cancelled reports which of the retries that a RetryHolder keeps are cancelled.
	Cancelled func(context.Context, []*Ticket) []bool
	// Resumed reports which of those retries are to run now.
	Resumed func(context.Context, []*Ticket) []bool
}

// Wait says why a job cannot start yet. Waiting uses no slot and no attempt.
type Wait struct {
	// Reason is shown to operators, for example "rate limit".
	Reason string
	// Key groups the jobs that wait for the same thing. The engine keeps the first of them,
	// postpones the others unless they are ordered, and continues with other keys. An empty
	// key means that every job would wait, so the backlog stays at the broker.
	Key string
	// Label is shown to operators in place of Key, for example a tenant.
	Label string
	// By is the setting of which Label is the job's value; see Job.KeyBy. If it is also the process's
	// Binding.FairBy, the broker passes over the key and no job is postponed.
	By string
	// Retry is the time until the next try.
	Retry time.Duration
	// Keep is how many jobs of the key will start soon, if that is more than two. The engine
	// keeps as many of them as it has room for.
	Keep int
	// Stay keeps the jobs of the key from being postponed. Once the engine has no room for more of
	// them, the backlog stays at the broker. Set it if nothing tells when the wait will end.
	Stay bool
	// Requeue returns the jobs to the broker for the time of Retry, if they keep their places there. Set it
	// for a wait without a Key if no job can start sooner.
	Requeue bool
}

// Run is the end of one handler run; see Stage.Ended.
type Run struct {
	Job         *Job // the pointer of Ticket.Job; it must not be modified
	Started     time.Time
	Bulk        int64     // equal for the jobs of one bulk call; 0 for any other job
	MaxAttempts int       // see Ticket.MaxAttempts; 0 after a success
	Decision    *Decision // it must not be modified or kept
}

// Ticket is one delivery as one Stage sees it.
type Ticket struct {
	// Value belongs to the stage.
	Value any

	task     any // hides a *task; see "Weight" in DESIGN.md
	applies  bool
	rejected error
	wait     *Wait
}

func taskOf(k *Ticket) *task { return k.task.(*task) }

// Job returns the job, which must not be modified. It is the pointer of [DeliveredJob].
func (k *Ticket) Job() *Job { return taskOf(k).job }

// Delivery returns the broker's message, which must not be modified.
func (k *Ticket) Delivery() *Delivery { return taskOf(k).delivery }

// Redelivered reports whether the job was recovered from a worker that crashed or lost it, and has
// had no outcome since. Unlike Delivery.Found, it stays true while the job is postponed or isolated.
func (k *Ticket) Redelivered() bool { return taskOf(k).isRedelivered() }

// Queue names the queue that the job came from.
func (k *Ticket) Queue() (transport, queue string) {
	return taskOf(k).settings.Transport, taskOf(k).settings.Binding.Queue
}

// MaxAttempts is the lowest of the job's own limit, that of its retry policy and its meta.handlerAttempts.
func (k *Ticket) MaxAttempts() int { return taskOf(k).expectedAttempts() }

// Reject ends the job without a start, as if its handler had returned err. Only Admit may call it.
func (k *Ticket) Reject(err error) { k.rejected = err }

// Wait keeps the job from starting. Only Admit may call it.
func (k *Ticket) Wait(w Wait) { k.wait = &w }

// Cancel discards the job unless its handler succeeds. It may be called from any goroutine
// until Confirm has succeeded. To interrupt a running handler, also call the function jobrun.Cancel.
func (k *Ticket) Cancel() { taskOf(k).cancelled.Store(true) }

// Completion describes how a delivery ended.
type Completion struct {
	Decision
	Started   bool          // a handler was called
	Cost      time.Duration // the handler's run time
	Abandoned bool          // the handler ignored its cancellation and may still be running
	Lost      bool          // the broker took the delivery back, so the decision has no effect
	BlocksKey bool          // see Settlement.BlocksKey
	Rejection error         // the argument of Ticket.Reject, if a stage has ended the job with it
	// Checkpointed is the job with its latest checkpoint. It is nil if the delivered body has that.
	Checkpointed *Job
}

// Completion is valid in Stage.Commit, Stage.Complete and Stage.Confirm.
func (k *Ticket) Completion() Completion {
	t := taskOf(k)
	end := Completion{
		Decision: t.decision, Started: t.ctx.run != nil, Cost: t.cost,
		Abandoned: t.abandoned, Lost: t.isLost(), Rejection: t.rejected, BlocksKey: t.blocksKey(),
	}
	job, changed := t.withCheckpoint(t.job)
	if changed {
		end.Checkpointed = job
	}
	return end
}
