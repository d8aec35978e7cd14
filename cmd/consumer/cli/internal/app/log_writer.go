package app

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// logStallTime is how long one write may take before the reader counts as stalled.
	logStallTime = time.Second
	// logCapacity bounds the buffered bytes. Vital lines may use as much again.
	logCapacity = 4 << 20
)

// bufferedLog keeps a program working while nobody reads its log. It passes on whole lines in order.
//
// While the reader keeps up, Write returns once its line is written, so that a crash loses none.
// From a stall until the reader has caught up, lines wait in memory. It is safe for concurrent use.
type bufferedLog struct {
	out     io.Writer
	isVital func(line []byte) bool
	// onDrop has a *func() as the key of each watcher.
	onDrop sync.Map

	mu      sync.Mutex
	changed *sync.Cond
	// lines starts with the one that is being written. The goroutine of drain runs while there are any.
	lines   [][]byte
	size    int
	written int
	// isStalled lasts until the current write returns, and isBehind until lines is empty.
	isStalled, isBehind bool
}

// newBufferedLog returns a bufferedLog that drops vital lines last.
func newBufferedLog(out io.Writer, isVital func(line []byte) bool) *bufferedLog {
	w := &bufferedLog{out: out, isVital: isVital}
	w.changed = sync.NewCond(&w.mu)
	return w
}

// OnDrop calls notify for each dropped line, until stop is called.
func (w *bufferedLog) OnDrop(notify func()) (stop func()) {
	w.onDrop.Store(&notify, nil)
	return func() { w.onDrop.Delete(&notify) }
}

// Write takes one line. It never fails, because a log has nowhere to report that.
func (w *bufferedLog) Write(line []byte) (int, error) {
	isKept := w.add(line)
	if !isKept {
		for notify := range w.onDrop.Range {
			(*notify.(*func()))()
		}
	}
	return len(line), nil
}

func (w *bufferedLog) add(line []byte) (isKept bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.hasRoomLocked(line) {
		if w.isStalled {
			return false
		}
		w.changed.Wait()
	}
	w.lines = append(w.lines, bytes.Clone(line))
	w.size += len(line)
	if len(w.lines) == 1 {
		go w.drain()
	}
	position := w.written + len(w.lines)
	for w.written < position && !w.isBehind {
		w.changed.Wait()
	}
	return true
}

func (w *bufferedLog) hasRoomLocked(line []byte) bool {
	return w.size < logCapacity || (w.size < 2*logCapacity && w.isVital(line))
}

func (w *bufferedLog) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.lines) > 0 {
		line := w.lines[0]
		position := w.written
		w.mu.Unlock()
		alarm := time.AfterFunc(logStallTime, func() { w.markStalled(position) })
		_, _ = w.out.Write(line)
		alarm.Stop()
		w.mu.Lock()
		w.lines[0] = nil
		w.lines = w.lines[1:]
		w.size -= len(line)
		w.written++
		w.isStalled = false
		w.changed.Broadcast()
	}
	w.isBehind = false
}

func (w *bufferedLog) markStalled(position int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.written == position {
		w.isStalled = true
		w.isBehind = true
		w.changed.Broadcast()
	}
}

// Flush waits until the lines so far are written, or the reader is stalled.
func (w *bufferedLog) Flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	position := w.written + len(w.lines)
	for w.written < position && !w.isStalled {
		w.changed.Wait()
	}
}
