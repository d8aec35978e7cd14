package core

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// isolationRetryDelay keeps the gate closed after a failed isolation. The job is redelivered at
// once, and would otherwise fail in a busy loop.
const isolationRetryDelay = time.Second

// isolator runs a suspected poison job while nothing else is in flight in the OS process. It stores
// an incremented crash count first, so a crash is counted without any code running after it. Every
// other outcome restores the count.
//
// It gets a job only after the sequencer and the stages have let it start, so that the gate is
// never closed for a job that waits.
type isolator struct {
	isolatorLinks
	events *emitter
	gate   *Gate

	mu     sync.Mutex
	closed bool
	next   chan isolation // capacity 1, because the gate is closed for one job at a time
}

type isolatorLinks struct {
	queue           *slotQueue
	replaceDelivery func(*task, *Delivery)
	decide          func(*task, Decision)
	report          func(operation, error)
}

// isolation is a task for which the gate was closed.
type isolation struct {
	task  *task
	alone <-chan struct{} // closed when nothing else is in flight
}

// take closes the gate for a task. It reports false if the gate is closed for another job, or the
// engine is stopping.
func (i *isolator) take(t *task) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.closed {
		return false
	}
	alone := i.gate.close()
	if alone == nil {
		return false
	}
	t.moveTo(phaseIsolating)
	t.isolationDone = make(chan struct{}, 1)
	i.next <- isolation{task: t, alone: alone}
	return true
}

// run isolates tasks until ctx ends. A task that has started is awaited until quit is closed.
func (i *isolator) run(ctx context.Context, quit <-chan struct{}, source Source) {
	context.AfterFunc(ctx, i.close)
	for next := range i.next {
		t := next.task
		err := i.begin(ctx, source, next)
		select {
		case <-t.isolationDone:
		case <-quit:
		}
		// The increment may have been stored, but this OS process has survived.
		if t.stale || t.restoreBody != nil && t.isLost() {
			i.gate.recordFalseCrash(t.falseCrash(t.job.Meta.Crashes() + 1))
		}
		if err != nil {
			i.report(operationReceive, err)
			wait.Sleep(ctx, isolationRetryDelay)
		}
		i.gate.open()
	}
}

func (i *isolator) close() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.closed = true
	close(i.next)
}

// begin waits until a task is alone, and then starts or requeues it. It returns an error if the
// source has failed.
func (i *isolator) begin(ctx context.Context, source Source, next isolation) error {
	t := next.task
	i.events.emitTask(EventSuspect, t, func(ev *Event) { ev.N = t.delivery.Found.N + t.recoveries })
	select {
	case <-next.alone:
	case <-t.delivery.Lost:
	case <-ctx.Done():
	}
	if ctx.Err() != nil || t.isLost() {
		i.decide(t, released())
		return nil
	}
	err := i.countCrash(ctx, source, t)
	if err == nil && !t.replaced {
		i.queue.push(slotWork{task: t})
		return nil
	}
	if errors.Is(err, ErrStale) {
		t.stale = true
		err = nil
	}
	i.decide(t, released())
	return err
}

// countCrash stores the envelope with its crash count incremented. If the delivery already includes
// the increment, it only records the start.
func (i *isolator) countCrash(ctx context.Context, source Source, t *task) error {
	if t.restoreBody != nil {
		if marker, ok := source.(AloneMarker); ok && t.delivery.Charged {
			return marker.MarkAlone(ctx, t.delivery)
		}
		return nil
	}
	counter, ok := source.(Isolator)
	if !ok {
		return nil
	}
	if err := fault.At(fault.EngineIsolating); err != nil {
		return err
	}
	d, err := counter.Isolate(ctx, t.delivery, t.countedBody())
	if err != nil {
		return err
	}
	if d == nil { // the counted job arrives as a separate delivery
		t.replaced = true
		return nil
	}
	t.restoreBody = t.delivery.Body
	if t.delivery.Foreign { // its body may be null, and a driver takes Settlement.Next for an envelope
		t.restoreBody = t.job.Append(nil)
	}
	i.replaceDelivery(t, d)
	return nil
}
