package core

import (
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"
)

// middlewareWait is how long a call waits for the next job that is still in its middleware. The
// middleware may be waiting for a job that has arrived, for example at a semaphore.
const middlewareWait = 100 * time.Millisecond

// bulkCall runs a batch. Each job passes its middleware in a goroutine of its own and then waits
// at the innermost handler. When all have arrived or returned, the bulk handler is called.
type bulkCall struct {
	run      *run
	arrivals chan *bulkEntry
	returns  chan bulkReturn // has room for every job
	ended    chan struct{}

	// mustYield is set once a save of one of the jobs has returned ErrYield.
	mustYield atomic.Bool

	// successors has the next job of an ordering key. It starts when its predecessor has
	// arrived or returned, so that slow middleware cannot change their order.
	successors map[*task]*task
}

// bulkEntry is a job that has arrived at its bulk handler.
type bulkEntry struct {
	ctx     context.Context
	job     any // a *BulkJob
	pattern string
	call    func(context.Context, []*bulkEntry) error
	task    *task
	result  chan error
}

type bulkReturn struct {
	task *task
	err  error
}

func newBulkCall(r *run) *bulkCall {
	return &bulkCall{
		run:        r,
		arrivals:   make(chan *bulkEntry),
		returns:    make(chan bulkReturn, len(r.tasks)),
		ended:      make(chan struct{}),
		successors: map[*task]*task{},
	}
}

// joinCall returns the result of a job. Outside a batch of its handler, the job runs alone.
func joinCall(entry *bulkEntry) error {
	t := taskFrom(entry.ctx)
	if t != nil && t.batch != nil && t.pattern == entry.pattern {
		entry.task = t
		entry.result = make(chan error, 1)
		call := t.ctx.run.bulk
		select {
		case call.arrivals <- entry:
			return <-entry.result
		case <-call.ended:
		}
	}
	return resultsOf(entry.call(entry.ctx, []*bulkEntry{entry}), 1)[0]
}

// execute runs in the worker's goroutine, and returns when every job has.
func (c *bulkCall) execute() {
	defer close(c.ended)
	for _, t := range c.linkSuccessors() {
		go c.runJob(t)
	}
	timer := time.NewTimer(middlewareWait)
	defer timer.Stop()
	running := len(c.run.tasks)
	var arrived []*bulkEntry
	// progressed is set if a job has arrived or returned since the timer last fired.
	progressed := false
	for running > 0 {
		overdue := false
		select {
		case entry := <-c.arrivals:
			arrived = append(arrived, entry)
			progressed = true
			c.startSuccessor(entry.task)
		case r := <-c.returns:
			running--
			progressed = true
			c.startSuccessor(r.task)
			c.run.worker.endMember(c.run, r.task, r.err)
		case <-timer.C:
			overdue = !progressed
			progressed = false
			timer.Reset(middlewareWait)
		}
		if len(arrived) > 0 && (overdue || len(arrived) >= running) {
			slices.SortStableFunc(arrived, func(x, y *bulkEntry) int { return byArrival(x.task, y.task) })
			c.callHandler(arrived)
			arrived = nil
		}
	}
}

// linkSuccessors fills in successors and returns the jobs that have no predecessor.
func (c *bulkCall) linkSuccessors() (first []*task) {
	last := map[*sequence]*task{}
	for _, t := range c.run.tasks {
		if before, ok := last[t.sequence]; ok {
			c.successors[before] = t
		} else {
			first = append(first, t)
		}
		if t.ordered {
			last[t.sequence] = t
		}
	}
	return first
}

func (c *bulkCall) startSuccessor(t *task) {
	if next, ok := c.successors[t]; ok {
		delete(c.successors, t)
		go c.runJob(next)
	}
}

func (c *bulkCall) runJob(t *task) {
	err := errGoexit
	defer func() { c.returns <- bulkReturn{task: t, err: err} }()
	if !c.run.isAbandoned() { // a successor can start late
		err = c.run.worker.call(t)
	}
}

// callHandler calls the handler and hands each entry its result. It halves entries after a panic or
// Split. If jobrun.FinishInTx has refused some jobs of a call that failed, it repeats the call for the others.
func (c *bulkCall) callHandler(entries []*bulkEntry) {
	end := c.invoke(entries)
	results := keepBulkYield(entries, c.resultsOf(end, entries))
	_, hasOwnResults := onlyBulkErrors(end.err)
	wasRefused := end.err != nil && !hasOwnResults && slices.ContainsFunc(entries, (*bulkEntry).isRefused)
	if results != nil && !wasRefused {
		for i, err := range results {
			entries[i].result <- err
		}
		return
	}
	rest := endFinished(entries)
	parts := [][]*bulkEntry{rest}
	if !wasRefused {
		parts = [][]*bulkEntry{rest[:len(rest)/2], rest[len(rest)/2:]}
	}
	for _, part := range parts {
		if len(part) > 0 {
			c.callHandler(part)
		}
	}
}

func (e *bulkEntry) isRefused() bool { return e.task.refusal.Load() != nil }

// endFinished hands out the results that jobrun.FinishInTx has decided, and returns the other entries.
func endFinished(entries []*bulkEntry) (rest []*bulkEntry) {
	for _, entry := range entries {
		decided, result := entry.task.finishResult()
		if decided {
			entry.result <- result
		} else {
			rest = append(rest, entry)
		}
	}
	return rest
}

// resultsOf returns the result of each entry, or nil if they must be split.
func (c *bulkCall) resultsOf(end callEnd, entries []*bulkEntry) []error {
	w := c.run.worker
	switch {
	case end.stack == nil:
		return resultsOf(end.err, len(entries))
	case len(entries) == 1 && end.panicked == nil:
		return []error{errGoexit}
	case len(entries) == 1:
		return []error{w.reportPanic(entries[0].task, end.panicked, end.stack)}
	case len(entries) == len(c.run.tasks): // log the panic now, because the halves may not repeat it
		s := w.runner.settings
		s.Logger.Warn("bulk.panic", "process", s.Binding.Process, "jobs", len(entries), "stack", string(end.stack))
	}
	return nil
}

// callEnd is how a bulk handler ended. stack is set after a panic or runtime.Goexit.
type callEnd struct {
	err      error
	panicked any
	stack    []byte
}

// invoke calls the handler once. Its context ends with the run's, or with the last of its jobs'.
func (c *bulkCall) invoke(entries []*bulkEntry) (end callEnd) {
	cause := c.run.ctx.cause()
	if cause != nil { // the retries may be running already
		return callEnd{err: errors.Join(context.Canceled, cause)}
	}
	ctx, cancel := context.WithCancelCause(c.run.ctx)
	defer cancel(nil)
	var ended atomic.Int64
	for _, entry := range entries {
		stop := context.AfterFunc(entry.ctx, func() {
			if int(ended.Add(1)) == len(entries) {
				cancel(context.Cause(entry.ctx))
			}
		})
		defer stop()
	}
	w := c.run.worker
	defer w.goid.Store(w.goid.Load())
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.goid.Store(goroutineID())
		returned := false
		defer func() {
			if !returned {
				end.panicked = recover()
				end.stack = debug.Stack()
			}
		}()
		end.err = entries[0].call(ctx, entries)
		returned = true
	}()
	<-done
	return end
}
