package tracking

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/wait"
)

const (
	// writeDelay lets the start, reports and end of a short job merge into one write.
	writeDelay      = 25 * time.Millisecond
	writeRetryDelay = 500 * time.Millisecond
	writeBatch      = 512
	writeBatchBytes = 1 << 20

	// Above bufferHigh, completion and publishing wait for a healthy store to catch up.
	// Above bufferMax, updates are dropped.
	bufferHigh     = 2 << 20
	bufferMax      = 16 << 20
	updateOverhead = 768 // the update and its decoded job, in bytes
)

// buffer holds the updates that are not stored yet.
//
// A running job keeps amending one update, so that its start, reports and outcome usually become
// one write. That must stop once a write has read the update: take marks it as taken under the
// tracker's lock, and the run then opens a new one. A failed batch stays at the front of updates,
// so the updates of one tracker reach the store in order.
type buffer struct {
	// An update is queued by its job's completion, by Flush, or after writeDelay in ageing.
	open    []*update // added since writeLoop last woke
	ageing  []*update // added before that
	updates []*update // queued for writing, oldest first
	bytes   int
	written int // updates stored so far
}

// openLocked buffers an update, or counts it as dropped and reports false.
func (t *Tracker) openLocked(u *update) bool {
	size := updateOverhead + len(u.job.ID) + len(u.job.Type) + len(u.job.Payload) + len(u.job.Meta.JSON()) + originSize(u.job)
	if !t.reserveLocked(u, size) {
		return false
	}
	t.buffer.open = append(t.buffer.open, u)
	if len(t.buffer.open) == 1 {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
	return true
}

// queue makes an open update part of the next write.
func (b *buffer) queue(u *update) {
	if !u.queued {
		u.queued, b.updates = true, append(b.updates, u)
	}
}

// queueAll queues and empties open or ageing.
func (b *buffer) queueAll(list *[]*update) {
	for _, u := range *list {
		b.queue(u)
	}
	*list = nil
}

// reserveLocked lets u grow by size bytes, or counts a drop and reports false.
func (t *Tracker) reserveLocked(u *update, size int) bool {
	if t.buffer.bytes+size > bufferMax {
		t.dropped.Add(1)
		return false
	}
	t.buffer.bytes += size
	u.size += size
	return true
}

func (t *Tracker) backlog() (updates, bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.buffer.updates), t.buffer.bytes
}

// awaitRoom keeps a large batch from overflowing the buffer while the store works.
func (t *Tracker) awaitRoom(ctx context.Context) {
	if _, bytes := t.backlog(); bytes >= bufferHigh {
		t.flushIfHealthy(ctx)
	}
}

// flushIfHealthy reports whether the queued updates were stored within a bounded time. It tries
// twice, because the first error may come from a stale connection.
func (t *Tracker) flushIfHealthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout+storeTimeout/4)
	defer cancel()
	for try, healthy := 0, t.Healthy(); healthy && try < 2; try++ {
		if t.flushQueued(ctx) == nil {
			return true
		}
	}
	return false
}

func (t *Tracker) writeLoop() {
	for {
		select {
		case <-t.wake:
		case <-t.running.Done():
			return
		}
		t.mu.Lock()
		t.buffer.ageing, t.buffer.open = t.buffer.open, nil
		t.mu.Unlock()
		wait.Sleep(t.running, writeDelay)
		t.mu.Lock()
		t.buffer.queueAll(&t.buffer.ageing)
		t.mu.Unlock()
		for t.flushQueued(t.running) != nil {
			if !wait.Sleep(t.running, writeRetryDelay) {
				return
			}
		}
	}
}

// Flush returns once everything that this tracker has observed so far is stored.
func (t *Tracker) Flush(ctx context.Context) error {
	t.mu.Lock()
	t.buffer.queueAll(&t.buffer.ageing)
	t.buffer.queueAll(&t.buffer.open)
	t.mu.Unlock()
	return t.flushQueued(ctx)
}

// flushQueued is Flush without the starts and reports of running jobs. Concurrent callers share
// their writes.
func (t *Tracker) flushQueued(ctx context.Context) error {
	t.mu.Lock()
	end, done := t.buffer.written+len(t.buffer.updates), len(t.buffer.updates) == 0
	t.mu.Unlock()
	var err error
	for !done && err == nil {
		select {
		case t.writing <- struct{}{}:
			done, err = t.writeNext(ctx, end)
			<-t.writing
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return storeError(err)
}

// writeNext stores one batch, unless the updates before position end are stored. A batch that
// fails stays in the buffer.
func (t *Tracker) writeNext(ctx context.Context, end int) (done bool, err error) {
	t.mu.Lock()
	batch, size := t.buffer.take(end)
	t.mu.Unlock()
	if len(batch) == 0 {
		return true, nil
	}
	if err := t.write(ctx, batch); err != nil {
		return false, err
	}
	if t.space.allowance.Add(-int64(size)) < 0 {
		t.makeSpace(ctx)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.buffer.updates[:len(batch)])
	t.buffer.updates = t.buffer.updates[len(batch):]
	t.buffer.bytes -= size
	t.buffer.written += len(batch)
	return t.buffer.written >= end, nil
}

// take freezes and returns the oldest updates, if one lies before position end.
func (b *buffer) take(end int) (batch []*update, size int) {
	n := 0
	for ; b.written < end && n < min(len(b.updates), writeBatch) && size < writeBatchBytes; n++ {
		b.updates[n].taken = true
		size += b.updates[n].size
	}
	return b.updates[:n], size
}

var errSlow = errors.New("the store answers too slowly")

// write applies updates with one change per job.
func (t *Tracker) write(ctx context.Context, batch []*update) error {
	ids := make([]string, 0, len(batch))
	byID := make(map[string][]*update, len(batch))
	for i, u := range batch {
		if earlier := byID[u.job.ID]; earlier != nil {
			byID[u.job.ID] = append(earlier, u)
		} else {
			byID[u.job.ID], ids = batch[i:i+1:i+1], append(ids, u.job.ID)
		}
	}
	limited, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	now := time.Now()
	err := t.store.modify(limited, ids, func(n *entry) {
		for _, u := range byID[n.id] {
			t.options.apply(n, u, now)
		}
	})
	waiting, _ := t.backlog()
	switch {
	case ctx.Err() != nil: // says nothing about the store
	case err == nil && waiting > len(batch) && time.Since(now) > storeTimeout/2:
		t.observe(&t.writes, errSlow, now)
	default:
		t.observe(&t.writes, err, now)
	}
	return err
}
