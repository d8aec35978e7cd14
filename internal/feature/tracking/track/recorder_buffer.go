package track

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state/writer"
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
// one write. That must stop once a write has read the update: take marks it as taken under
// mu, and the run then opens a new one. A failed batch stays at the front of updates,
// so the updates of one tracker reach the store in order.
type buffer struct {
	store  entryStore
	rules  *jobrecord.Rules
	health *health
	space  *space
	// These tasks write the updates that no caller waits for.
	agedWrites, parkedWrites *task

	mu sync.Mutex // guards the fields below

	// An update is queued by its job's completion, by flush, or after writeDelay in ageing.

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

func newBuffer(store entryStore, rules *jobrecord.Rules, health *health, space *space, background *background) *buffer {
	b := &buffer{store: store, rules: rules, health: health, space: space}
	b.agedWrites = background.newTask(writer.Policy{Rest: writeDelay, MaxRetry: writeRetryDelay}, b.writeAged)
	b.parkedWrites = background.newTask(writer.Policy{Delay: writeRetryDelay}, b.retryParked)
	return b
}

// openLocked buffers an update, or counts it as dropped and reports false.
func (b *buffer) openLocked(u *update) bool {
	size := updateOverhead + len(u.Job.ID) + len(u.Job.Type) + len(u.Job.Payload) + len(u.Job.Meta.JSON()) + originSize(u.Job)
	if !b.reserveLocked(u, size) {
		return false
	}
	b.open = append(b.open, u)
	b.agedWrites.wake()
	return true
}

// add buffers an update for the next write.
func (b *buffer) add(u *update) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.openLocked(u) {
		b.queueLocked(u)
	}
}

// queueLocked makes an open update part of the next write.
func (b *buffer) queueLocked(u *update) {
	if !u.queued {
		u.queued = true
		b.updates = append(b.updates, u)
	}
}

// queueAllLocked queues and empties open or ageing.
func (b *buffer) queueAllLocked(list *[]*update) {
	for _, u := range *list {
		b.queueLocked(u)
	}
	*list = nil
}

// reserveLocked lets u grow by size bytes, or counts a drop and reports false.
func (b *buffer) reserveLocked(u *update, size int) bool {
	if b.bytes+size > bufferMax && !u.isAwaited {
		b.health.dropped.Add(1)
		return false
	}
	b.bytes += size
	u.size += size
	return true
}

// awaitRoom keeps a large batch from overflowing the buffer while the store works. It starts no small
// write, which would free little of a buffer that open updates have filled.
func (b *buffer) awaitRoom(ctx context.Context) {
	b.mu.Lock()
	isFull := b.bytes >= bufferHigh && b.hasFullBatch()
	b.mu.Unlock()
	if isFull {
		b.flushIfHealthy(ctx)
	}
}

// flushIfHealthy reports whether the queued updates were stored within a bounded time. It tries
// twice, because the first error may come from a stale connection.
func (b *buffer) flushIfHealthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, b.health.allowForLatency(storeTimeout+storeTimeout/4))
	defer cancel()
	for try, healthy := 0, b.health.isUp(); healthy && try < 2; try++ {
		if b.flushQueued(ctx) == nil {
			return true
		}
	}
	return false
}

// writeAged writes the updates that were open at its previous call.
func (b *buffer) writeAged(ctx context.Context) error {
	b.mu.Lock()
	b.queueAgedLocked()
	// The next write of outcomes carries the queued starts too. If there is none, the next round writes them.
	othersWrite := b.written > b.writtenAtRound
	b.mu.Unlock()
	if !othersWrite {
		if err := b.flushQueued(ctx); err != nil {
			return err
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ageing = b.open
	b.open = nil
	b.writtenAtRound = b.written
	if len(b.ageing)+len(b.updates) > 0 {
		b.agedWrites.wake()
	}
	return nil
}

// queueAgedLocked queues the updates that have waited for writeDelay. It keeps those of ended jobs open for their
// outcome, and for longer while the store is behind: a second write for each would put it further behind.
func (b *buffer) queueAgedLocked() {
	now := time.Now()
	hasRoom := b.bytes < bufferMax/2
	limit := briefMergeDelay
	if len(b.updates) > 0 {
		limit = mergeDelay
	}
	for _, u := range b.ageing {
		if hasRoom && !u.queued && u.awaitsOutcome(now, limit) {
			b.open = append(b.open, u)
		} else {
			b.queueLocked(u)
		}
	}
	b.ageing = nil
}

// flush returns once all updates so far are stored.
func (b *buffer) flush(ctx context.Context) error {
	b.mu.Lock()
	b.queueAllLocked(&b.ageing)
	b.queueAllLocked(&b.open)
	b.mu.Unlock()
	return b.flushQueued(ctx)
}

// flushQueued is flush without the starts and reports of running jobs. Concurrent callers share
// their writes.
func (b *buffer) flushQueued(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	var err error
	for end := b.written + len(b.updates); b.written < end && err == nil; {
		if b.writing == nil {
			err = b.writeNextLocked(ctx)
		} else {
			err = b.awaitWriteLocked(ctx)
		}
	}
	return storeError(err)
}

// awaitWriteLocked waits for the end of another caller's write. It releases the lock meanwhile.
func (b *buffer) awaitWriteLocked(ctx context.Context) error {
	ended := b.writing
	b.mu.Unlock()
	defer b.mu.Lock()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// writeNextLocked stores one batch. It releases the lock meanwhile. A batch that fails stays in the buffer.
func (b *buffer) writeNextLocked(ctx context.Context) error {
	batch, size := b.take()
	b.writing = make(chan struct{})
	defer func() {
		close(b.writing)
		b.writing = nil
	}()
	if err := b.writeUnlocked(ctx, batch, size); err != nil {
		return err
	}
	clear(b.updates[:len(batch)])
	b.updates = b.updates[len(batch):]
	b.bytes -= size
	b.written += len(batch)
	return nil
}

func (b *buffer) writeUnlocked(ctx context.Context, batch []*update, size int) error {
	b.mu.Unlock()
	defer b.mu.Lock()
	err := b.write(ctx, batch)
	if err == nil {
		b.space.use(ctx, size)
	}
	return err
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
func (b *buffer) write(ctx context.Context, batch []*update) error {
	ids := make([]string, 0, len(batch))
	byID := make(map[string][]*update, len(batch))
	for i, u := range batch {
		if earlier := byID[u.Job.ID]; earlier != nil {
			byID[u.Job.ID] = append(earlier, u)
		} else {
			byID[u.Job.ID], ids = batch[i:i+1:i+1], append(ids, u.Job.ID)
		}
	}
	limited, cancel := context.WithTimeout(ctx, b.health.allowForLatency(storeTimeout))
	defer cancel()
	now := time.Now()
	b.space.wrote.Store(true)
	ids, err := b.writeFirstRuns(limited, ids, byID, now)
	if err == nil {
		likelyNew := !slices.ContainsFunc(batch, (*update).needsRead)
		err = recordstore.ModifyEntries(limited, b.store.Backend, ids, likelyNew, func(n *jobrecord.Entry) {
			for _, u := range byID[n.ID] {
				b.rules.Apply(n, &u.Update, now)
			}
		})
	}
	locked, isLocked := errors.AsType[*recordstore.LockedError](err)
	if isLocked {
		for _, id := range locked.IDs {
			b.park(byID[id])
		}
		err = nil
	}
	// The end of the caller's context says nothing about the store.
	if !wait.HasEnded(ctx) {
		b.health.observe(&b.health.writes, err, now)
	}
	return err
}
