package track

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

const (
	// writeDelay lets the start, reports and end of a short job merge into one write.
	writeDelay = 25 * time.Millisecond
	// mergeDelay is the same for a job that has ended and waits for a store that is behind.
	mergeDelay = time.Second
	// briefMergeDelay replaces it while the store keeps up. The start is then still stored within startLag.
	briefMergeDelay = 150 * time.Millisecond
	writeRetryDelay = 500 * time.Millisecond
	writeBatch      = 512
	writeBatchBytes = 1 << 20

	// Above bufferHigh, completion and publishing wait for a healthy store to catch up.
	// Above bufferMax, updates that no job waits for are dropped.
	bufferHigh = 2 << 20
	bufferMax  = 16 << 20
	// updateOverhead is the memory of an update and its decoded job, in bytes.
	updateOverhead = 768
)

// update is a jobrecord.Update on its way to the store.
type update struct {
	jobrecord.Update
	// handler is the context of the job's run. It is nil if no handler has started.
	handler context.Context
	// isAwaited means that its job stays unacknowledged until it is stored. It is never dropped, and the engine's
	// limit on such jobs bounds the memory.
	isAwaited bool

	size   int // bytes counted against the buffer
	queued bool
	taken  bool // the writer has it, so it must not change
}

// awaitsOutcome reports whether the update is of a short run that has ended. Its outcome follows soon, and
// one write can then store both.
func (u *update) awaitsOutcome(now time.Time, limit time.Duration) bool {
	return u.handler != nil && now.Sub(u.At) < limit && u.handler.Err() != nil
}

// needsRead is false for a publish, which changes even an empty entry. The store then notices a wrong guess that its id is new.
func (u *update) needsRead() bool { return !u.IsPublish() || u.Status == jobrecord.PublishRefused }

// buffer holds the updates that are not stored yet.
//
// A running job keeps amending one update, so that its start, reports and outcome usually become
// one write. That must stop once a write has read the update: take marks it as taken under the
// tracker's lock, and the run then opens a new one. A failed batch stays at the front of updates,
// so the updates of one tracker reach the store in order.
type buffer struct {
	// An update is queued by its job's completion, by Flush, or after writeDelay in ageing.

	// open has the updates that were added since writeAged last ended.
	open []*update
	// ageing has the updates that were added before writeAged last ended.
	ageing  []*update
	updates []*update // queued for writing, oldest first
	bytes   int
	written int // updates stored so far
	// writtenAtRound is the value of written when writeAged last ended.
	writtenAtRound int
	// parked has the updates of the records that were locked. They must not hold up the others.
	parked []*update
	// writing is closed at the end of the write in progress, and nil without one. One write at a time
	// keeps the updates in order.
	writing chan struct{}
}

// openLocked buffers an update, or counts it as dropped and reports false.
func (t *Tracker) openLocked(u *update) bool {
	size := updateOverhead + len(u.Job.ID) + len(u.Job.Type) + len(u.Job.Payload) + len(u.Job.Meta.JSON()) + originSize(u.Job)
	if !t.reserveLocked(u, size) {
		return false
	}
	t.buffer.open = append(t.buffer.open, u)
	if len(t.buffer.open) == 1 {
		t.bufferStream.Wake()
	}
	return true
}

// queue buffers an update for the next write.
func (t *Tracker) queue(u *update) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.openLocked(u) {
		t.buffer.queue(u)
	}
}

// queue makes an open update part of the next write.
func (b *buffer) queue(u *update) {
	if !u.queued {
		u.queued = true
		b.updates = append(b.updates, u)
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
	if t.buffer.bytes+size > bufferMax && !u.isAwaited {
		t.dropped.Add(1)
		return false
	}
	t.buffer.bytes += size
	u.size += size
	return true
}

// awaitRoom keeps a large batch from overflowing the buffer while the store works. It starts no small
// write, which would free little of a buffer that open updates have filled.
func (t *Tracker) awaitRoom(ctx context.Context) {
	t.mu.Lock()
	isFull := t.buffer.bytes >= bufferHigh && t.buffer.hasFullBatch()
	t.mu.Unlock()
	if isFull {
		t.flushIfHealthy(ctx)
	}
}

// flushIfHealthy reports whether the queued updates were stored within a bounded time. It tries
// twice, because the first error may come from a stale connection.
func (t *Tracker) flushIfHealthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, t.allowForLatency(storeTimeout+storeTimeout/4))
	defer cancel()
	for try, healthy := 0, t.Healthy(); healthy && try < 2; try++ {
		if t.flushQueued(ctx) == nil {
			return true
		}
	}
	return false
}

// writeAged writes the updates that were open at its previous call.
func (t *Tracker) writeAged(context.Context) error {
	if t.running.Err() != nil {
		return nil
	}
	b := &t.buffer
	t.mu.Lock()
	t.queueAgedLocked()
	// The next write of outcomes carries the queued starts too. If there is none, the next round writes them.
	othersWrite := b.written > b.writtenAtRound
	t.mu.Unlock()
	if !othersWrite {
		if err := t.flushQueued(t.running); err != nil {
			return err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	b.ageing = b.open
	b.open = nil
	b.writtenAtRound = b.written
	if len(b.ageing)+len(b.updates) > 0 {
		t.bufferStream.Wake()
	}
	return nil
}

// queueAgedLocked queues the updates that have waited for writeDelay. It keeps those of ended jobs open for their
// outcome, and for longer while the store is behind: a second write for each would put it further behind.
func (t *Tracker) queueAgedLocked() {
	b, now := &t.buffer, time.Now()
	hasRoom := b.bytes < bufferMax/2
	limit := briefMergeDelay
	if len(b.updates) > 0 {
		limit = mergeDelay
	}
	for _, u := range b.ageing {
		if hasRoom && !u.queued && u.awaitsOutcome(now, limit) {
			b.open = append(b.open, u)
		} else {
			b.queue(u)
		}
	}
	b.ageing = nil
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
	defer t.mu.Unlock()
	var err error
	for end := t.buffer.written + len(t.buffer.updates); t.buffer.written < end && err == nil; {
		if t.buffer.writing == nil {
			err = t.writeNextLocked(ctx)
		} else {
			err = t.awaitWriteLocked(ctx)
		}
	}
	return storeError(err)
}

// awaitWriteLocked waits for the end of another caller's write. It releases the lock meanwhile.
func (t *Tracker) awaitWriteLocked(ctx context.Context) error {
	ended := t.buffer.writing
	t.mu.Unlock()
	defer t.mu.Lock()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// writeNextLocked stores one batch. It releases the lock meanwhile. A batch that fails stays in the buffer.
func (t *Tracker) writeNextLocked(ctx context.Context) error {
	b := &t.buffer
	batch, size := b.take()
	b.writing = make(chan struct{})
	defer func() {
		close(b.writing)
		b.writing = nil
	}()
	if err := t.writeUnlocked(ctx, batch, size); err != nil {
		return err
	}
	clear(b.updates[:len(batch)])
	b.updates = b.updates[len(batch):]
	b.bytes -= size
	b.written += len(batch)
	return nil
}

func (t *Tracker) writeUnlocked(ctx context.Context, batch []*update, size int) error {
	t.mu.Unlock()
	defer t.mu.Lock()
	err := t.write(ctx, batch)
	if err == nil {
		t.useSpace(ctx, size)
	}
	return err
}

// useSpace counts written bytes, and checks the store's free memory once they exceed the allowance.
func (t *Tracker) useSpace(ctx context.Context, size int) {
	if t.space.allowance.Add(-int64(size)) < 0 {
		t.makeSpace(ctx)
	}
}

// next returns the oldest updates that fit into one write.
func (b *buffer) next() (batch []*update, size int) {
	n := 0
	for ; n < min(len(b.updates), writeBatch) && size < writeBatchBytes; n++ {
		size += b.updates[n].size
	}
	return b.updates[:n], size
}

func (b *buffer) hasFullBatch() bool {
	batch, size := b.next()
	return len(batch) == writeBatch || size >= writeBatchBytes
}

// take freezes and returns the next batch.
func (b *buffer) take() (batch []*update, size int) {
	batch, size = b.next()
	for _, u := range batch {
		u.taken = true
	}
	return batch, size
}

// write applies updates with one change per job.
func (t *Tracker) write(ctx context.Context, batch []*update) error {
	ids := make([]string, 0, len(batch))
	byID := make(map[string][]*update, len(batch))
	for i, u := range batch {
		if earlier := byID[u.Job.ID]; earlier != nil {
			byID[u.Job.ID] = append(earlier, u)
		} else {
			byID[u.Job.ID], ids = batch[i:i+1:i+1], append(ids, u.Job.ID)
		}
	}
	limited, cancel := context.WithTimeout(ctx, t.allowForLatency(storeTimeout))
	defer cancel()
	now := time.Now()
	t.wrote.Store(true)
	ids, err := t.writeFirstRuns(limited, ids, byID, now)
	if err == nil {
		likelyNew := !slices.ContainsFunc(batch, (*update).needsRead)
		err = recordstore.ModifyEntries(limited, t.store.Backend, ids, likelyNew, func(n *jobrecord.Entry) {
			for _, u := range byID[n.ID] {
				t.rules.Apply(n, &u.Update, now)
			}
		})
	}
	locked, isLocked := errors.AsType[*recordstore.LockedError](err)
	if isLocked {
		for _, id := range locked.IDs {
			t.park(byID[id])
		}
		err = nil
	}
	// The end of the caller's context says nothing about the store.
	if !wait.HasEnded(ctx) {
		t.observe(&t.writes, err, now)
	}
	return err
}
