package core

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/loopwatch"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// settler sends decisions to the source in batches. It flushes whenever fewer than
// Capabilities.SettleBatches are in flight, and decisions that arrive meanwhile form the next
// batch. A single job settles immediately, and batches grow under load. The pacer spaces out those of a busy queue.
type settler struct {
	settlerLinks
	settings *settings
	events   *emitter
	draining <-chan struct{}
	loop     loopwatch.Watch
	// roundTrip stays 0 with lanes, whose source reads ahead and delays its commits.
	roundTrip flow.RoundTrip

	// Owned by run.
	source Source
	caps   Capabilities
	open   int            // batches in flight
	taken  []settleResult // the previous results, kept for reuse

	pendingAdded chan struct{} // capacity 1
	deadAdded    chan struct{} // capacity 1
	mu           sync.Mutex
	pending      []*task
	dead         []*task // dead letters that wait for the DeadSink

	resultsAdded chan struct{} // capacity 1
	resultsMu    sync.Mutex
	results      []settleResult
	closed       int // batches completed since takeResults
}

type settlerLinks struct {
	engine settlerEngine
	report func(operation, error)
}

// settlerEngine lists the methods of Engine that the settler calls.
type settlerEngine interface {
	finish([]*task)
	redecide(*task, Decision)
	paceSettlements(previous time.Time)
	exemptFromGate(*task)
}

// settleResult is the broker's confirmation or error for one settlement.
type settleResult struct {
	task *task
	err  error
}

// add queues tasks atomically, so that they can share a batch.
func (s *settler) add(tasks []*task) {
	moveAll(tasks, phaseSettling)
	s.enqueue(tasks...)
}

func (s *settler) enqueue(tasks ...*task) {
	s.mu.Lock()
	for _, t := range tasks {
		if t.decision.Verdict == VerdictDead && s.settings.DeadSink != nil && !t.inDeadSink {
			s.dead = append(s.dead, t)
			notify.Wake(s.deadAdded)
		} else {
			s.pending = append(s.pending, t)
		}
	}
	s.mu.Unlock()
	notify.Wake(s.pendingAdded)
}

// run settles tasks until ctx ends.
func (s *settler) run(ctx context.Context, source Source, caps Capabilities) {
	s.source = source
	s.caps = caps
	limit := max(caps.SettleBatches, 1)
	var takenAt time.Time
	for {
		added := s.pendingAdded
		if s.open == limit { // the next results wake it
			added = nil
		}
		select {
		case <-added:
		case <-s.resultsAdded:
			s.apply(s.takeResults())
		case <-ctx.Done():
			return
		}
		for s.open < limit && s.hasPending() {
			s.engine.paceSettlements(takenAt)
			takenAt = time.Now()
			batch := s.take(&s.pending)
			s.flush(s.dropDisowned(batch), limit > 1)
		}
	}
}

func (s *settler) hasPending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.pending) > 0
}

// take removes the next batch from pending or dead.
func (s *settler) take(queue *[]*task) []*task {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch := *queue
	*queue = nil
	n := batchLen(batch)
	if n < len(batch) {
		*queue = slices.Clone(batch[n:]) // The old array would keep the settled jobs in memory.
	}
	return batch[:n]
}

// batchLen returns how many of the first tasks make a batch. The jobs that are written anew are encoded together,
// and a driver copies them again, so their bytes are limited too.
func batchLen(tasks []*task) int {
	tasks = tasks[:min(len(tasks), flow.MaxSettleBatch)]
	written := 0
	for i, t := range tasks {
		if t.decision.Verdict == VerdictDone || t.decision.Verdict == VerdictRelease || t.inDeadSink {
			continue
		}
		if written >= flow.MaxSettleBytes {
			return i
		}
		written += t.size()
	}
	return len(tasks)
}

// dropDisowned finishes the tasks that the source has lost or replaced, and returns the others.
func (s *settler) dropDisowned(batch []*task) []*task {
	dropped := extract(&batch, func(t *task) bool { return t.replaced || t.isLost() })
	if len(dropped) == 0 {
		return batch
	}
	s.loop.Begin()
	defer s.loop.End()
	for _, t := range dropped {
		t.closeCheckpoints(false)
		if !t.replaced {
			s.events.emitTask(eventkind.Stale, t, nil)
		}
	}
	s.engine.finish(dropped)
	// Such a task may be the reason that the engine is not ready.
	if slices.ContainsFunc(dropped, func(t *task) bool { return t.failedSettles > 0 }) {
		s.report(operationSettle, nil)
	}
	return batch
}

// flush sends one batch and wakes run when all results are in. If each is set, it wakes run for
// every result, so that a slow confirmation does not keep other jobs in flight.
func (s *settler) flush(batch []*task, each bool) {
	if len(batch) == 0 {
		return
	}
	items := slicex.Map(batch, s.settlement)
	s.open++
	left := len(batch)
	began := time.Now()
	done := func(i int, err error) {
		if err == nil {
			err = fault.At(fault.EngineSettled)
		}
		s.resultsMu.Lock()
		s.results = append(s.results, settleResult{task: batch[i], err: err})
		left--
		last := left == 0
		if last {
			s.closed++
		}
		s.resultsMu.Unlock()
		if last && !s.caps.Lanes {
			s.roundTrip.Add(time.Since(began))
		}
		if last || each {
			notify.Wake(s.resultsAdded)
		}
	}
	if err := fault.At(fault.EngineSettling); err != nil {
		for i := range batch {
			done(i, err)
		}
		return
	}
	s.source.Settle(items, done)
}

// takeResults returns the results received so far. The slice is valid until the next call.
func (s *settler) takeResults() []settleResult {
	clear(s.taken) // let the tasks be garbage collected
	s.resultsMu.Lock()
	defer s.resultsMu.Unlock()
	spare := s.taken[:0]
	s.taken = s.results
	s.results = spare
	s.open -= s.closed
	s.closed = 0
	return s.taken
}

func (s *settler) settlement(t *task) Settlement {
	d := t.decision
	out := Settlement{D: t.delivery, Verdict: d.Verdict, Delay: t.delayLeft(), StaysFirst: t.staysFirst(), BlocksKey: t.blocksKey()}
	if t.admissionState != nil && t.keyRest > 0 && d.Verdict == VerdictRelease {
		out.Delay = t.keyRest
	}
	switch d.Verdict {
	case VerdictRetry, VerdictDefer:
		next, hasNewCheckpoint := t.withCheckpoint(d.Next)
		// A broker that retries in place gets a body only where it must change.
		if !s.caps.InPlace || d.Verdict == VerdictDefer || t.restoreBody != nil || t.recoveries > 0 || hasNewCheckpoint {
			out.Next = next.Append(nil)
		}
	case VerdictRelease:
		t.describeRelease(&out)
	case VerdictDead:
		if t.inDeadSink {
			out.Verdict = VerdictDone
		} else {
			out.Dead = t.deadRecord()
		}
	}
	if out.Next != nil {
		out.Checkpoint = t.checkpointForDriver()
	}
	return out
}

// describeRelease sets the body with which a job is requeued, if that must change.
func (t *task) describeRelease(out *Settlement) {
	state := t.checkpointState()
	if state.inDoubt { // the body at the broker may have the latest checkpoint
		return
	}
	if state.progressed {
		out.Next = t.progressBody()
		out.Progressed = true
		out.KeepPosition = t.keepsPosition()
	} else if !t.delivery.Charged || t.delivery.Found.N > 0 { // a Charged copy that has not run keeps the crash counted for its next run
		out.Next = t.restoreBody
	}
}

// deadRecord builds a task's dead letter.
func (t *task) deadRecord() *DeadRecord {
	s := t.settings
	job, _ := t.withCheckpoint(t.job)
	r := &DeadRecord{
		Job: job, Error: t.decision.Error, Reason: t.decision.Reason, At: time.Now(),
		Queue: s.Binding.Queue, Process: s.Binding.Process, Transport: s.Transport, Source: t.delivery.Ref,
	}
	if t.job == nil {
		r.Raw = t.delivery.Body
		if t.delivery.Key != "" || len(t.delivery.Headers) > 0 {
			r.Origin = t.delivery.Origin()
		}
	}
	return r
}

// apply finishes the settled and stale tasks, and schedules a retry of failed settlements. One
// finished task is enough for the engine to be ready.
func (s *settler) apply(results []settleResult) {
	s.loop.Begin()
	defer s.loop.End()
	finished := make([]*task, 0, len(results))
	var failed error
	for _, result := range results {
		t, err := result.task, result.err
		if t.decision.Verdict != VerdictDone { // The listeners of each failure may take a while.
			s.loop.Begin()
		}
		switch {
		case err == nil:
			t.closeCheckpoints(true)
			s.events.emitFinished(t)
			finished = append(finished, t)
		case errors.Is(err, ErrStale):
			t.stale = true
			t.closeCheckpoints(false)
			s.events.emitTask(eventkind.Stale, t, nil)
			finished = append(finished, t)
		case errors.Is(err, ErrTooLarge) && (t.decision.Next != nil || t.isYielding()):
			// The error is permanent, so retrying cannot help.
			s.engine.redecide(t, dead(jobrun.ReasonTooLarge, "the next envelope is larger than the broker allows"))
		default:
			failed = err
			s.retryLater(t, err)
		}
	}
	if len(finished) > 0 {
		failed = nil
		s.engine.finish(finished)
	}
	if len(results) > 0 {
		s.report(operationSettle, failed)
	}
}

// retryLater repeats a settlement after a backoff, without rerunning the handler.
func (s *settler) retryLater(t *task, err error) {
	t.failedSettles++
	s.engine.exemptFromGate(t)
	s.events.emitTask(eventkind.SettleError, t, func(ev *Event) {
		ev.Err = err
		ev.N = t.failedSettles
	})
	retry := backoff.Policy{First: 50 * time.Millisecond, Limit: 5 * time.Second}
	if notify.IsClosed(s.draining) { // the shutdown may end before a later try
		retry.Limit = time.Second
	}
	time.AfterFunc(retry.Delay(t.failedSettles), func() { s.enqueue(t) })
}
