package tracking

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/mask"
	"github.com/goconsumer/consumer/internal/wait"
)

const (
	storeTimeout  = 2 * time.Second // for one call that no caller is waiting for
	sweepInterval = 500 * time.Millisecond
	sweepBatch    = 512
)

// Tracker records jobs in a Store, and reads and controls them. It is safe for
// concurrent use. Any number of trackers may share a store.
type Tracker struct {
	store   Store
	options Options
	worker  string

	running context.Context // ends at Close
	stop    context.CancelFunc
	loops   sync.WaitGroup
	wake    chan struct{} // capacity 1: the buffer has updates
	writing chan struct{} // capacity 1: held while a batch is written, which keeps updates in order

	clock       atomic.Int64
	dropped     atomic.Int64
	slowLookups atomic.Int64 // consecutive
	lookups     health
	writes      health

	mu     sync.Mutex // guards buffer, runs and the fields of each run
	buffer buffer
	runs   map[*core.Job]*run // the jobs that this OS process holds
}

// New starts a tracker. It does not wait for the store. Call Close when done.
func New(store Store, options Options) *Tracker {
	host, _ := os.Hostname() // only a label
	t := &Tracker{
		store: store, options: options.withDefaults(), worker: fmt.Sprintf("%s:%d", host, os.Getpid()),
		wake: make(chan struct{}, 1), writing: make(chan struct{}, 1), runs: map[*core.Job]*run{},
		lookups: health{operation: "lookup"}, writes: health{operation: "write"},
	}
	t.running, t.stop = context.WithCancel(context.Background())
	t.loops.Go(t.writeLoop)
	t.every(watchInterval, t.watch)
	t.every(sweepInterval, t.sweep)
	return t
}

// Close stops the tracker and writes the buffered updates. Stop workers and publishers first.
func (t *Tracker) Close(ctx context.Context) error {
	t.stop()
	t.loops.Wait()
	return t.Flush(ctx)
}

// Dropped is the number of updates that did not fit into the write buffer.
func (t *Tracker) Dropped() int64 { return t.dropped.Load() }

// Healthy reports whether the latest write and marker lookup succeeded in time.
func (t *Tracker) Healthy() bool { return !t.lookups.down.Load() && !t.writes.down.Load() }

// health is the status of one kind of store call. A full Redis, for example, refuses
// writes but still answers lookups.
type health struct {
	operation string
	down      atomic.Bool
}

// observe records the result of a store call and logs when the status changes.
func (t *Tracker) observe(h *health, err error) {
	switch {
	case t.running.Err() != nil || h.down.Swap(err != nil) == (err != nil):
	case err != nil:
		t.options.Logger.Warn("tracking.store_down", "operation", h.operation, "error", mask.URL(err.Error()))
	default:
		t.options.Logger.Info("tracking.store_up", "operation", h.operation, "dropped", t.Dropped())
	}
}

func (t *Tracker) every(interval time.Duration, task func()) {
	t.loops.Go(func() {
		for wait.Sleep(t.running, interval) {
			task()
		}
	})
}

// sweep promotes, recovers and deletes due records. After an error they are still due, so
// a later sweep handles them.
func (t *Tracker) sweep() {
	for more := true; more && t.running.Err() == nil; {
		ctx, cancel := context.WithTimeout(t.running, storeTimeout)
		now := time.Now()
		ids, err := t.store.due(ctx, now, sweepBatch)
		if err == nil {
			err = t.store.modify(ctx, ids, func(e *edit) { t.options.expire(e, now) })
		}
		cancel()
		more = err == nil && len(ids) == sweepBatch
	}
}
