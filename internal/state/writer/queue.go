package writer

import (
	"context"
	"slices"
	"sync"
)

// Bounds are numbers of items.
type Bounds struct {
	// Pending is how many may wait before Offer drops some.
	Pending int
	// Batch is the most in one write.
	Batch int
}

// Queue is a stream that writes items in their order. It is safe for concurrent use.
type Queue[T any] struct {
	*Stream
	bounds Bounds
	store  func(context.Context, []T) error

	mu    sync.Mutex
	items []T // An item stays until it is stored.
	// These count from the first item ever. first is the position of items[0], and keptEnd follows the latest Add.
	first, keptEnd int
}

// NewQueue returns a queue whose batches go to store, which must be safe to repeat.
func NewQueue[T any](w *Writer, policy Policy, bounds Bounds, store func(context.Context, []T) error) *Queue[T] {
	q := &Queue[T]{bounds: bounds, store: store}
	q.Stream = w.Stream(policy, q.storeAll)
	return q
}

// Add queues items that must not be dropped. The caller bounds them, by taking no new work while Flush fails.
func (q *Queue[T]) Add(items ...T) {
	if len(items) == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, items...)
	q.keptEnd = q.first + len(q.items)
	q.Wake()
}

// Offer queues items that may be dropped. A full queue drops its oldest, or the new ones while it has any from Add.
func (q *Queue[T]) Offer(items ...T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.keptEnd > q.first {
		room := max(q.bounds.Pending-len(q.items), 0)
		items = items[:min(room, len(items))]
	}
	if len(items) == 0 {
		return
	}
	q.items = append(q.items, items...)
	q.removeLocked(len(q.items) - q.bounds.Pending)
	q.Wake()
}

// Pending returns the items that are not stored yet, oldest first.
func (q *Queue[T]) Pending() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.items)
}

// Len counts the pending items.
func (q *Queue[T]) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// storeAll stores the items that are pending when it begins.
func (q *Queue[T]) storeAll(ctx context.Context) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for end := q.first + len(q.items); q.first < end; {
		batch := slices.Clone(q.items[:min(len(q.items), q.bounds.Batch)])
		batchEnd := q.first + len(batch)
		q.mu.Unlock()
		err := q.store(ctx, batch)
		q.mu.Lock()
		if err != nil {
			return err
		}
		q.removeLocked(batchEnd - q.first) // Offer may have dropped some meanwhile.
	}
	return nil
}

func (q *Queue[T]) removeLocked(oldest int) {
	oldest = max(oldest, 0)
	clear(q.items[:oldest])
	q.items = q.items[oldest:]
	q.first += oldest
}
