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
	writeBatch      = 256
	writeBatchBytes = 1 << 20

	// Above bufferHigh, fetching and publishing wait for a healthy store to catch up.
	// Above bufferMax, updates are dropped.
	bufferHigh     = 2 << 20
	bufferMax      = 16 << 20
	updateOverhead = 768 // the update and its decoded job, in bytes
)

// buffer holds the updates that are not stored yet, oldest first.
type buffer struct {
	updates []*update
	bytes   int
	written int // updates stored so far
}

// enqueueLocked buffers an update, or counts it as dropped and reports false.
func (t *Tracker) enqueueLocked(u *update) bool {
	if !t.reserveLocked(u, updateOverhead+len(u.job.ID)+len(u.job.Type)+len(u.job.Payload)+len(u.job.Meta.JSON())) {
		return false
	}
	t.buffer.updates = append(t.buffer.updates, u)
	select {
	case t.wake <- struct{}{}:
	default:
	}
	return true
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

// awaitRoom applies backpressure. Without it a burst of quick jobs would overflow the
// buffer although the store works. It returns at once if the store is down or slow.
func (t *Tracker) awaitRoom(ctx context.Context) {
	for t.Healthy() && t.running.Err() == nil {
		if _, bytes := t.backlog(); bytes < bufferHigh || !wait.Sleep(ctx, time.Millisecond) {
			return
		}
	}
}

func (t *Tracker) writeLoop() {
	for {
		select {
		case <-t.wake:
		case <-t.running.Done():
			return
		}
		if updates, bytes := t.backlog(); updates < writeBatch && bytes < writeBatchBytes && !wait.Sleep(t.running, writeDelay) {
			return
		}
		for t.Flush(t.running) != nil {
			if !wait.Sleep(t.running, writeRetryDelay) {
				return
			}
		}
	}
}

// Flush returns once everything that this tracker has observed so far is stored.
func (t *Tracker) Flush(ctx context.Context) error {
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

// writeNext stores one batch of the updates before position end. A batch that fails stays
// in the buffer.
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
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.buffer.updates[:len(batch)])
	t.buffer.updates = t.buffer.updates[len(batch):]
	t.buffer.bytes -= size
	t.buffer.written += len(batch)
	return t.buffer.written >= end, nil
}

// take freezes and returns the oldest updates before position end.
func (b *buffer) take(end int) (batch []*update, size int) {
	n := 0
	for ; n < min(end-b.written, writeBatch) && size < writeBatchBytes; n++ {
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
	for _, u := range batch {
		earlier := byID[u.job.ID]
		if earlier == nil {
			ids = append(ids, u.job.ID)
		}
		byID[u.job.ID] = append(earlier, u)
	}
	limited, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	now := time.Now()
	err := t.store.modify(limited, ids, func(e *edit) {
		for _, u := range byID[e.ID] {
			t.options.apply(e, u, now)
		}
	})
	switch waiting, _ := t.backlog(); {
	case ctx.Err() != nil: // says nothing about the store
	case err == nil && waiting > len(batch) && time.Since(now) > storeTimeout/2:
		t.observe(&t.writes, errSlow)
	default:
		t.observe(&t.writes, err)
	}
	return err
}
