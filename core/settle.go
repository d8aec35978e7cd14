package core

import (
	"errors"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/internal/notify"
)

// settler sends decisions to the source in batches. It flushes whenever fewer than
// Capabilities.SettleBatches are in flight, and decisions that arrive meanwhile form the next
// batch. No timer is needed: a single job settles immediately, and batches grow under load.
type settler struct {
	e    *Engine
	work chan struct{} // capacity 1; signalled when pending grows
	sink chan struct{} // capacity 1; signalled when dead grows
	open int           // batches in flight; owned by loop

	resultsReady chan struct{} // capacity 1; signalled when results are available
	resultsMu    sync.Mutex
	results      []settleResult // guarded by resultsMu
	taken        []settleResult // the previous results, kept for reuse; owned by loop
	closed       int            // batches completed since takeResults; guarded by resultsMu

	mu      sync.Mutex
	pending []*task
	dead    []*task // waiting for the DeadSink
}

// settleResult is the broker's confirmation or error for one settlement.
type settleResult struct {
	task *task
	err  error
}

// maxSettleBatch bounds one Settle call.
const maxSettleBatch = 512

// Backoff between attempts at a failed settlement.
const (
	settleBackoffMin = 50 * time.Millisecond
	settleBackoffMax = 5 * time.Second
)

func (s *settler) init(e *Engine) {
	s.e = e
	s.work = make(chan struct{}, 1)
	s.sink = make(chan struct{}, 1)
	s.resultsReady = make(chan struct{}, 1)
}

// add queues tasks atomically, so that they can share a batch.
func (s *settler) add(tasks ...*task) {
	s.mu.Lock()
	for _, t := range tasks {
		if t.decision.Verdict == VerdictDead && s.e.cfg.DeadSink != nil && !t.deadStored {
			s.dead = append(s.dead, t)
			notify.Wake(s.sink)
		} else {
			s.pending = append(s.pending, t)
		}
	}
	s.mu.Unlock()
	notify.Wake(s.work)
}

// loop is the settler goroutine. It runs until the engine has drained.
func (s *settler) loop() {
	limit := max(s.e.caps.SettleBatches, 1)
	for {
		work := s.work
		if s.open == limit {
			work = nil
		}
		select {
		case <-work:
			for s.open < limit {
				batch := s.take(&s.pending)
				if len(batch) == 0 {
					break
				}
				s.flush(batch, limit > 1)
			}
			if s.open == limit {
				notify.Wake(s.work) // there may be more
			}
		case <-s.resultsReady:
			s.finish(s.takeResults())
		case <-s.e.quit:
			return
		}
	}
}

// take removes the next batch from pending or dead.
func (s *settler) take(queue *[]*task) []*task {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(len(*queue), maxSettleBatch)
	batch := (*queue)[:n:n]
	if *queue = (*queue)[n:]; len(*queue) == 0 {
		*queue = nil
	}
	return batch
}

// flush sends one batch and wakes loop when all results are in. If each is set, it wakes loop for
// every result, so that a slow confirmation does not keep other jobs in flight.
func (s *settler) flush(batch []*task, each bool) {
	items := make([]Settlement, len(batch))
	for i, t := range batch {
		items[i] = s.settlement(t)
	}
	if err := fault.At(fault.EngineSettling); err != nil {
		results := make([]settleResult, len(batch))
		for i, t := range batch {
			results[i] = settleResult{t, err}
		}
		s.finish(results)
		return
	}
	s.open++
	left := len(batch)
	s.e.source.Settle(items, func(i int, err error) {
		if err == nil {
			err = fault.At(fault.EngineSettled)
		}
		s.resultsMu.Lock()
		s.results = append(s.results, settleResult{batch[i], err})
		left--
		last := left == 0
		if last {
			s.closed++
		}
		s.resultsMu.Unlock()
		if last || each {
			notify.Wake(s.resultsReady)
		}
	})
}

// takeResults returns the results received so far. The slice is valid until the next call.
func (s *settler) takeResults() []settleResult {
	clear(s.taken) // let the tasks be garbage collected
	s.resultsMu.Lock()
	defer s.resultsMu.Unlock()
	results := s.results
	s.results, s.taken = s.taken[:0], results
	s.open -= s.closed
	s.closed = 0
	return results
}

func (s *settler) settlement(t *task) Settlement {
	d := t.decision
	out := Settlement{D: t.d, Verdict: d.Verdict, Delay: t.delayLeft()}
	switch d.Verdict {
	case VerdictRetry, VerdictDefer:
		// A broker that retries in place gets a body only where it must change.
		if !s.e.caps.InPlace || d.Verdict == VerdictDefer || t.restoreBody != nil {
			out.Next = d.Next.Append(make([]byte, 0, len(t.d.Body)+64))
		}
	case VerdictRelease:
		if !t.d.Charged { // a Charged copy keeps the crash counted for its next run
			out.Next = t.restoreBody
		}
	case VerdictDead:
		if t.deadStored {
			out.Verdict = VerdictDone
		} else {
			out.Dead = s.e.deadRecord(t)
		}
	}
	return out
}

// deadRecord builds a task's dead letter.
func (e *Engine) deadRecord(t *task) *DeadRecord {
	r := &DeadRecord{
		Job: t.job, Error: t.decision.Error, Reason: t.decision.Reason, At: time.Now(),
		Queue: e.cfg.Binding.Queue, Process: e.cfg.Binding.Process, Transport: e.cfg.Transport, Source: t.d.Ref,
	}
	if t.job == nil {
		r.Raw = t.d.Body
	}
	return r
}

// finish removes settled and stale tasks, and schedules a retry of failed settlements.
func (s *settler) finish(results []settleResult) {
	finished := make([]*task, 0, len(results))
	var failed error
	for _, a := range results {
		switch t, err := a.task, a.err; {
		case err == nil:
			s.e.emitFinished(t)
			finished = append(finished, t)
		case errors.Is(err, ErrStale):
			s.e.emitTask(EventStale, t, nil)
			finished = append(finished, t)
		case errors.Is(err, ErrTooLarge) && t.decision.Next != nil: // permanent, so retrying cannot help
			t.decision = dead(ReasonTooLarge, "the next envelope is larger than the broker allows")
			if t.staged {
				t.committed, t.completed = false, false
			}
			s.e.undecided.Add(1)
			s.e.complete(t)
		default:
			failed = err
			s.retryLater(t, err)
		}
	}
	s.e.leave(finished)
	s.e.setSettling(failed, len(finished) > 0)
}

// retryLater repeats a settlement after a backoff, without rerunning the handler.
func (s *settler) retryLater(t *task, err error) {
	t.tries++
	s.e.exemptFromGate(t)
	s.e.emitTask(EventSettleError, t, func(ev *Event) { ev.Err, ev.N = err, t.tries })
	delay := backoffAt(settleBackoffMin, settleBackoffMax, t.tries)
	time.AfterFunc(delay, func() {
		if t.isLost() {
			s.e.emitTask(EventStale, t, nil)
			s.e.leave([]*task{t})
			s.e.setSettling(nil, true) // this task may be the reason that the engine is not ready
			return
		}
		s.add(t)
	})
}
