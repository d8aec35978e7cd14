package tier

import (
	"container/heap"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
)

// maxSleep is the longest time between readings of the wall clock. It bounds the lateness
// of jobs when the clock jumps forward.
const maxSleep = time.Second

// Window holds jobs in memory until they are due. It is safe for concurrent use. The caller
// bounds its size, for example with a prefetch limit or by pausing a partition.
type Window[T any] struct {
	move func([]T)
	wake chan struct{} // cap 1: the earliest due time may have changed

	mu    sync.Mutex
	held  byDue[T]
	count uint64 // insertion counter; breaks ties
}

// NewWindow returns a Window that passes due jobs to move, ordered by due time and then by
// insertion. move runs on Run's goroutine and delays other due jobs, so it must not wait for a
// broker. It should Add a job again if forwarding fails.
func NewWindow[T any](move func([]T)) *Window[T] {
	return &Window[T]{move: move, wake: make(chan struct{}, 1)}
}

// Add holds job until due, by the wall clock. It does not block.
func (w *Window[T]) Add(due time.Time, job T) {
	w.mu.Lock()
	w.count++
	heap.Push(&w.held, entry[T]{due.Round(0), w.count, job})
	first := w.held[0].seq == w.count
	w.mu.Unlock()
	if first {
		w.notify()
	}
}

// Len returns the number of held jobs.
func (w *Window[T]) Len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.held)
}

// Each visits the jobs in no particular order. visit must not call methods of w.
func (w *Window[T]) Each(visit func(T)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.held {
		visit(e.job)
	}
}

// Drop removes and returns, in no particular order, the jobs for which gone is true, such as
// those of a closed channel. gone must not call methods of w.
func (w *Window[T]) Drop(gone func(T) bool) []T {
	w.mu.Lock()
	defer w.mu.Unlock()
	var dropped []T
	w.held = slices.DeleteFunc(w.held, func(e entry[T]) bool {
		if !gone(e.job) {
			return false
		}
		dropped = append(dropped, e.job)
		return true
	})
	heap.Init(&w.held)
	return dropped
}

// Run passes jobs to move as they become due, never early, until ctx is done. Jobs that are
// not yet due stay in the window. Run must not be called concurrently.
func (w *Window[T]) Run(ctx context.Context) {
	timer := time.NewTimer(maxSleep)
	defer timer.Stop()
	for {
		due, wait := w.take(time.Now())
		if ctx.Err() != nil {
			return
		}
		if len(due) > 0 {
			w.move(due)
			continue
		}
		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-w.wake:
		case <-ctx.Done():
			return
		}
	}
}

// take removes the jobs that are due at now and returns the time until the next check.
func (w *Window[T]) take(now time.Time) ([]T, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var due []T
	for len(w.held) > 0 {
		left := w.held[0].due.Sub(now.Round(0))
		if left > 0 {
			return due, min(left, maxSleep)
		}
		due = append(due, heap.Pop(&w.held).(entry[T]).job)
	}
	return due, maxSleep
}

func (w *Window[T]) notify() {
	notify.Wake(w.wake)
}

type entry[T any] struct {
	// due has no monotonic part, because due times come from other machines.
	due time.Time
	seq uint64
	job T
}

// byDue is a min-heap of entries.
type byDue[T any] []entry[T]

func (h byDue[T]) Len() int { return len(h) }

func (h byDue[T]) Less(i, j int) bool {
	if order := h[i].due.Compare(h[j].due); order != 0 {
		return order < 0
	}
	return h[i].seq < h[j].seq
}

func (h byDue[T]) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *byDue[T]) Push(x any) { *h = append(*h, x.(entry[T])) }

func (h *byDue[T]) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = entry[T]{} // release the reference
	*h = (*h)[:last]
	return e
}
