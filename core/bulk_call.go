package core

import (
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/internal/goroutine"
)

// middlewareWait is how long a call waits for the next job that is still in its middleware. The
// middleware may be waiting for a job that has arrived, for example at a semaphore.
const middlewareWait = 100 * time.Millisecond

// bulkCall runs a batch. Each job passes its middleware in a goroutine of its own and then waits
// at the innermost handler. When all have arrived or returned, the bulk handler is called.
type bulkCall struct {
	arrivals chan *bulkEntry
	returns  chan bulkReturn // has room for every job
	ended    chan struct{}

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

// joinCall returns the result of a job. Outside a batch of its handler, the job runs alone.
func joinCall(entry *bulkEntry) error {
	if t, ok := entry.ctx.Value(runKey{}).(*task); ok && t.d != nil && t.batch != nil && t.pattern == entry.pattern {
		entry.task, entry.result = t, make(chan error, 1)
		select {
		case t.batch.call.arrivals <- entry:
			return <-entry.result
		case <-t.batch.call.ended:
		}
	}
	return resultsOf(entry.call(entry.ctx, []*bulkEntry{entry}), 1)[0]
}

// run returns when every job of b has.
func (c *bulkCall) run(w *worker, b *batch) {
	running := len(b.members)
	c.arrivals, c.returns, c.ended = make(chan *bulkEntry), make(chan bulkReturn, running), make(chan struct{})
	defer close(c.ended)
	for _, t := range c.link(b.members) {
		go c.runJob(w, t)
	}
	timer := time.NewTimer(middlewareWait)
	defer timer.Stop()
	var arrived []*bulkEntry
	for progress := false; running > 0 || len(arrived) > 0; {
		overdue := false
		if len(arrived) < running {
			select {
			case entry := <-c.arrivals:
				arrived, progress = append(arrived, entry), true
				c.startSuccessor(w, entry.task)
			case r := <-c.returns:
				running, progress = running-1, true
				c.startSuccessor(w, r.task)
				w.endMember(r.task, r.err)
			case <-timer.C:
				overdue, progress = !progress, false
				timer.Reset(middlewareWait)
			}
		}
		if len(arrived) > 0 && (overdue || len(arrived) >= running) {
			slices.SortStableFunc(arrived, func(x, y *bulkEntry) int { return byArrival(x.task, y.task) })
			w.callBulk(b, arrived)
			arrived = nil
		}
	}
}

// link fills in successors and returns the jobs that have no predecessor.
func (c *bulkCall) link(members []*task) (first []*task) {
	c.successors = map[*task]*task{}
	last := map[*sequence]*task{}
	for _, t := range members {
		if before := last[t.sequence]; before != nil {
			c.successors[before] = t
		} else {
			first = append(first, t)
		}
		if t.sequence != nil {
			last[t.sequence] = t
		}
	}
	return first
}

func (c *bulkCall) startSuccessor(w *worker, t *task) {
	if next := c.successors[t]; next != nil {
		delete(c.successors, t)
		go c.runJob(w, next)
	}
}

func (c *bulkCall) runJob(w *worker, t *task) {
	err := errGoexit
	defer func() { c.returns <- bulkReturn{t, err} }()
	if t.state.Load() == taskRunning { // or it was abandoned behind its predecessor
		err = w.call(t)
	}
}

// endMember is end for a job of a batch.
func (w *worker) endMember(t *task, err error) {
	w.timing.Lock()
	limit, returned := t.batch.task.limit, t.state.CompareAndSwap(taskRunning, taskReturned)
	w.timing.Unlock()
	if !returned {
		w.e.stuckReturned(t, err)
		return
	}
	t.cost = time.Since(t.started)
	w.e.decideResult(t, err, limit)
}

// callBulk calls the handler and hands each entry its result. It halves entries after a panic or Split.
func (w *worker) callBulk(b *batch, entries []*bulkEntry) {
	var results []error
	switch end := w.invoke(b, entries); {
	case end.stack == nil:
		results = resultsOf(end.err, len(entries))
	case len(entries) > 1:
		if len(entries) == len(b.members) { // it may not happen again
			w.e.cfg.Logger.Warn("bulk.panic", "process", w.e.cfg.Binding.Process, "jobs", len(entries), "stack", string(end.stack))
		}
	case end.panicked == nil:
		results = []error{errGoexit}
	default:
		results = []error{w.e.reportPanic(entries[0].task, end.panicked, end.stack)}
	}
	if results == nil {
		w.callBulk(b, entries[:len(entries)/2])
		w.callBulk(b, entries[len(entries)/2:])
	}
	for i, err := range results {
		entries[i].result <- err
	}
}

// callEnd is how a bulk handler ended. stack is set after a panic or runtime.Goexit.
type callEnd struct {
	err      error
	panicked any
	stack    []byte
}

// invoke calls the handler once. Its context ends with the batch's, or with the last of its jobs'.
func (w *worker) invoke(b *batch, entries []*bulkEntry) (end callEnd) {
	if cause := b.task.ctx.cause(); cause != nil { // the retries may be running already
		return callEnd{err: errors.Join(context.Canceled, cause)}
	}
	ctx, cancel := context.WithCancelCause(&b.task.ctx)
	defer cancel(nil)
	var ended atomic.Int64
	for _, entry := range entries {
		defer context.AfterFunc(entry.ctx, func() {
			if int(ended.Add(1)) == len(entries) {
				cancel(context.Cause(entry.ctx))
			}
		})()
	}
	defer w.goid.Store(w.goid.Load())
	done := make(chan struct{})
	go func() {
		w.goid.Store(goroutine.ID())
		returned := false
		defer func() {
			if !returned {
				end.panicked, end.stack = recover(), debug.Stack()
			}
			close(done)
		}()
		end.err, returned = entries[0].call(ctx, entries), true
	}()
	<-done
	return end
}
