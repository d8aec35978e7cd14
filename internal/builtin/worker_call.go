package builtin

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// call is a task that has been sent to a worker.
type call struct {
	task
	worker  *worker
	ctx     context.Context
	run     int64
	input   *inputPipe
	offset  int64 // position of its line in input
	started time.Time
	ended   chan callEnd // capacity 1; the goroutine that removes the call from worker.calls sends to it
}

// callEnd is how a call ended.
type callEnd struct {
	kind   endKind
	result error
}

type endKind uint8

const (
	endReplied     endKind = iota
	endUnread              // the task has not run, so another worker can take it
	endInterrupted         // a cancellation or a crash has ended the call
	endSharedCrash         // the worker exited or hung with several calls, any of which may be the cause
)

// run sends a task and waits for the reply or the worker's exit.
func (w *worker) run(ctx context.Context, t task) callEnd {
	if w.isAttached {
		jobrun.KeepSlot(ctx)
	}
	c := w.begin(ctx, t)
	stop := context.AfterFunc(ctx, c.cancel)
	defer stop()
	if w.capacity() == 1 {
		c.input.flush()
	} else {
		c.input.flushSoon() // one write then carries the lines of many calls
	}
	var stopping <-chan struct{}
	if w.wantsStopSignal() {
		stopping = core.Stopping(ctx)
	}
	for exited := false; !exited; {
		select {
		case end := <-c.ended:
			return end
		case <-stopping:
			stopping = nil
			// Only the worker gets the signal, because the processes that its job has started must go on.
			// An error means that the worker has exited, or that the platform has no such signal.
			_ = w.process.Signal(syscall.SIGTERM)
		case <-w.exited:
			exited = true
		}
	}
	if len(c.ended) > 0 {
		return <-c.ended
	}
	return c.endAfterExit()
}

func (w *worker) begin(ctx context.Context, t task) *call {
	c := &call{worker: w, task: t, ctx: ctx, started: time.Now(), ended: make(chan callEnd, 1)}
	w.jobs.Add(int64(len(t.jobs)))
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isMultiplexed() {
		w.lastRun++
		c.run = w.lastRun
	}
	if len(w.calls) == 0 {
		w.recent.reset()
	}
	w.calls[c.run] = c
	line := t.line(c.run)
	c.input = w.input()
	c.offset = c.input.add(line)
	if c.offset == 0 {
		w.firstEnd = int64(len(line))
	}
	return c
}

func (w *worker) endLocked(c *call, end callEnd) {
	delete(w.calls, c.run)
	c.ended <- end
}

// cancel ends a call whose context has ended. A worker that cannot cancel one call is terminated.
// An attached worker is only told.
func (c *call) cancel() {
	c.worker.mu.Lock()
	defer c.worker.mu.Unlock()
	if c.worker.calls[c.run] != c {
		return
	}
	h := c.worker.hello.Load()
	canCancel := h != nil && h.cancels
	if !canCancel && !c.worker.isAttached {
		c.worker.killed = true
		c.worker.withdraw()
		c.worker.terminate()
		return
	}
	c.input.add(fmt.Appendf(nil, "{\"run\":%d,\"cancel\":%q}\n", c.run, cancelReason(c.ctx)))
	c.input.flushSoon()
	if !c.worker.isAttached {
		time.AfterFunc(KillAfter, c.killIfRunning)
	}
}

func cancelReason(ctx context.Context) string {
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, jobrun.ErrTimedOut), errors.Is(cause, context.DeadlineExceeded):
		return "timeout"
	case errors.Is(cause, core.ErrStopping), errors.Is(cause, jobrun.ErrLost): // the job runs again elsewhere
		return "shutdown"
	}
	return "cancelled"
}

func (c *call) killIfRunning() {
	c.worker.mu.Lock()
	defer c.worker.mu.Unlock()
	if c.worker.calls[c.run] != c || c.worker.killed || notify.IsClosed(c.worker.exited) {
		return
	}
	c.worker.logger.Warn("worker.killed", "pid", c.worker.pid.Load(), "jobId", c.jobs[0].ID, "otherCalls", len(c.worker.calls)-1,
		"fix", "make the handler return when its job is cancelled or times out; if it does, another job has blocked the worker's event loop")
	c.worker.killed = true
	c.worker.withdraw()
	killGroup(c.worker.process)
}

// endAfterExit is the end of a call that got no reply.
func (c *call) endAfterExit() callEnd {
	if c.wasUnread() {
		return callEnd{kind: endUnread}
	}
	c.worker.mu.Lock()
	killed, running := c.worker.killed, 0
	for _, other := range c.worker.calls {
		if !other.wasUnread() {
			running++
		}
	}
	c.worker.mu.Unlock()
	if c.ctx.Err() != nil {
		end := callEnd{kind: endInterrupted, result: jobresult.Retry(context.Cause(c.ctx))}
		if running > 1 && cancelReason(c.ctx) == "timeout" { // another job may have blocked the event loop
			end.kind = endSharedCrash
		}
		return end
	}
	if killed {
		return callEnd{kind: endInterrupted, result: jobresult.Postpone(0, errors.New("the worker was killed to stop another job"))}
	}
	result := c.resultOfExit()
	if errors.Is(result, core.ErrStopping) {
		return callEnd{kind: endInterrupted, result: result}
	}
	switch {
	case len(c.jobs) > 1:
		result = jobrun.Split(result)
	case running > 1 && !notify.IsClosed(c.worker.applicationEnded): // The next host would not know that the job must run alone.
		return callEnd{kind: endSharedCrash, result: result}
	}
	return callEnd{kind: endInterrupted, result: result}
}

func (c *call) resultOfExit() error {
	if c.worker.isAttached {
		return c.worker.disconnectResult(c.ctx)
	}
	return crashResult(c.ctx, c.worker.state, time.Since(c.started), fmt.Errorf("worker exited: %w", c.worker.err))
}

// wasUnread is valid once the worker has exited.
func (c *call) wasUnread() bool { return c.input.consumed() <= c.offset }
