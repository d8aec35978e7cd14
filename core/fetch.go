package core

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/internal/notify"
	"github.com/goconsumer/consumer/internal/wait"
)

// fetchLoop is the fetcher, the only goroutine that calls Receive. It receives a batch whenever
// the window has room, and decodes and dispatches it.
func (e *Engine) fetchLoop(ctx context.Context) {
	// One attempt per second is a negligible load and notices a recovered broker quickly.
	const backoffMin, backoffMax = 50 * time.Millisecond, time.Second
	failures := 0
	for {
		room := e.waitRoom(ctx)
		if room == 0 {
			return
		}
		ds, err := e.receive(ctx, room)
		e.accept(ctx, ds)
		e.prefetch.onFetch(e.bodySize)
		if err == nil {
			failures = 0
			e.setReceiving(nil)
			continue
		}
		if ctx.Err() != nil {
			return
		}
		var setup *SetupError
		if errors.As(err, &setup) {
			e.fail(err)
			return
		}
		e.setReceiving(err)
		if failures++; !wait.Sleep(ctx, backoffAt(backoffMin, backoffMax, failures)) {
			return
		}
	}
}

// waitRoom blocks until the window has room, the engine is not paused and the gate is open. It
// counts the coming Receive as in flight and returns its batch size, or 0 on shutdown.
func (e *Engine) waitRoom(ctx context.Context) int {
	for {
		e.prefetch.requeueOverdue()
		closed := e.gate.isClosed()
		e.mu.Lock()
		room := e.roomLocked()
		paused, stopping := e.haltedLocked(), e.stopping
		e.mu.Unlock()
		if stopping || ctx.Err() != nil {
			return 0
		}
		if closed || paused {
			e.releaseQueued()
			if y, ok := e.source.(Yielder); ok && paused {
				y.Yield()
			}
		} else if room > 0 && e.completer.requeuing.Load() == 0 && e.gate.enter() {
			e.mu.Lock()
			if !e.stopping {
				e.inFlight++
				e.gated++
				e.mu.Unlock()
				return room
			}
			e.mu.Unlock()
			e.gate.add(-1)
			return 0
		}
		if !notify.Wait(ctx, e.wake) {
			return 0
		}
	}
}

// receive makes one Receive call, which Pause, the gate or a shutdown can cancel. The deliveries
// replace the call in the in-flight count.
func (e *Engine) receive(ctx context.Context, room int) ([]*Delivery, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e.mu.Lock()
	e.cancelReceive = cancel
	halted := e.haltedLocked() || e.stopping
	e.mu.Unlock()
	if halted || e.prefetch.overdue.Load() || e.gate.isClosed() {
		cancel()
	}
	e.revoked.reset()
	ds, err := e.source.Receive(ctx, room)
	e.mu.Lock()
	e.cancelReceive = nil
	e.addInFlightLocked(len(ds) - 1)
	e.gated += len(ds) - 1
	e.gate.add(len(ds) - 1)
	e.mu.Unlock()
	return ds, err
}

// accept decodes and dispatches a batch. If it contains a suspected poison job, the other jobs are
// requeued and that one runs in isolation.
func (e *Engine) accept(ctx context.Context, ds []*Delivery) {
	if len(ds) == 0 {
		return
	}
	ferr := fault.At(fault.EngineReceived)
	e.mu.Lock()
	e.observeSize(ds)
	halted := e.haltedLocked() || e.stopping
	e.mu.Unlock()
	halted = halted || ferr != nil || e.gate.isClosed()

	var isolated *task
	tasks := e.newTasks(ds)
	prepared := tasks[:0]
	for _, t := range tasks {
		switch {
		case halted:
			e.decide(t, released())
		case e.prepare(t):
			prepared = append(prepared, t)
		}
	}
	ready := tasks[:0]
	for _, t := range e.check(ctx, prepared) {
		switch {
		case isolated == nil && e.needsIsolation(t):
			isolated = t
		default:
			ready = append(ready, t)
		}
	}
	if isolated == nil {
		e.dispatch(ready)
		return
	}
	for _, t := range ready {
		e.decide(t, released())
	}
	e.runIsolated(ctx, isolated)
}

// dispatch passes tasks on to admission, holding back those whose ordering key is busy.
func (e *Engine) dispatch(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	if e.cfg.Binding.Ordering != OrderingNone {
		e.revoked.mu.Lock()
		defer e.revoked.mu.Unlock()
		tasks = e.enterSequences(e.releaseRevokedLocked(tasks))
	}
	e.offer(tasks...)
}
