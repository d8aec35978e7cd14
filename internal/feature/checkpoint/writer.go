package checkpoint

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	// writeInterval is the longest time that a checkpoint waits for its write to begin.
	writeInterval = time.Second
	// maxCallBytes keeps one call short, since the store may also be the broker.
	maxCallBytes = 1 << 20
	// maxDelayedBytes bounds the changes of ended runs that wait through an outage.
	maxDelayedBytes = 8 << 20
	// entryOverhead is about the size of an entry without its value.
	entryOverhead = 256
)

// writer stores the changed entries of all processes in batches. Its goroutine runs only while there are any.
type writer struct {
	open func() (store, error)
	log  *slog.Logger

	running context.Context // ends with close
	stop    context.CancelFunc
	loops   sync.WaitGroup
	failing atomic.Bool // the latest call has failed

	mu        sync.Mutex
	pending   map[*entry]struct{}
	isLooping bool
}

func newWriter(open func() (store, error), log *slog.Logger) *writer {
	w := &writer{open: open, log: log, pending: map[*entry]struct{}{}}
	w.running, w.stop = context.WithCancel(context.Background())
	return w
}

func (w *writer) queueLocked(e *entry) {
	w.pending[e] = struct{}{}
	if !w.isLooping && w.running.Err() == nil {
		w.isLooping = true
		w.loops.Go(w.loop)
	}
}

func (w *writer) loop() {
	for hasWork := true; hasWork && wait.Sleep(w.running, writeInterval); {
		w.flush(w.running)
		w.mu.Lock()
		hasWork = len(w.pending) > 0
		w.isLooping = hasWork
		w.mu.Unlock()
	}
}

// close makes a last try to store the pending changes.
func (w *writer) close(ctx context.Context) error {
	w.mu.Lock()
	w.stop()
	w.mu.Unlock()
	w.loops.Wait()
	w.flush(ctx)
	return nil
}

// flush stores the pending changes. Those that the store still lacks afterwards stay pending.
//
// Removals come first. A job whose message equals that of an ended one has the same key.
func (w *writer) flush(ctx context.Context) {
	ended, changed := w.takePending()
	var err error
	for len(ended) > 0 && err == nil {
		n := min(len(ended), maxCallBytes/entryOverhead)
		err = w.remove(ctx, ended[:n])
		if err == nil {
			ended = ended[n:]
		}
	}
	for rest := changed; len(rest) > 0 && err == nil; {
		n := w.fitting(rest)
		err = w.write(ctx, rest[:n])
		rest = rest[n:]
	}
	w.requeue(append(ended, changed...))
}

func (w *writer) takePending() (ended, changed []*entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for e := range w.pending {
		if e.jobEnded {
			ended = append(ended, e)
		} else if e.needsCallLocked() {
			changed = append(changed, e)
		}
	}
	clear(w.pending)
	return ended, withoutEarlierRuns(changed, ended)
}

// withoutEarlierRuns drops the closed runs of the jobs that have ended since. Their write may have waited
// through an outage, and would create the record again just after its removal.
func withoutEarlierRuns(changed, ended []*entry) []*entry {
	lastStarts := make(map[string]time.Time, len(ended))
	for _, e := range ended {
		if e.started.After(lastStarts[e.key]) {
			lastStarts[e.key] = e.started
		}
	}
	return slices.DeleteFunc(changed, func(e *entry) bool { return e.closed && e.started.Before(lastStarts[e.key]) })
}

// fitting returns how many of the first entries fit into one call.
func (w *writer) fitting(entries []*entry) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for size := 0; n < len(entries) && size < maxCallBytes; n++ {
		size += entryOverhead + len(entries[n].latest.Value)
	}
	return n
}

// requeue keeps the entries whose changes the store lacks. Beyond maxDelayedBytes it drops those of ended
// runs: most have their checkpoint in the envelope, and a record that stays expires.
func (w *writer) requeue(entries []*entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delayed := 0
	for _, e := range entries {
		if !e.needsCallLocked() {
			continue
		}
		if e.closed {
			delayed += entryOverhead + len(e.latest.Value)
		}
		if !e.closed || delayed <= maxDelayedBytes {
			w.pending[e] = struct{}{}
		}
	}
}

// write stores the latest checkpoints of entries in one call.
func (w *writer) write(ctx context.Context, entries []*entry) error {
	st, err := w.open()
	if err != nil {
		w.observe(ctx, err)
		return err
	}
	var writes []write
	var written []*entry
	w.mu.Lock()
	for _, e := range entries {
		if e.latest.Saves > 0 {
			writes = append(writes, e.beginWriteLocked())
			written = append(written, e)
		}
	}
	w.mu.Unlock()
	results, err := st.write(ctx, writes)
	w.observe(ctx, err)
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, r := range results {
		written[i].endWriteLocked(writes[i], r)
	}
	return err
}

func (w *writer) remove(ctx context.Context, entries []*entry) error {
	keys := make([]string, len(entries))
	for i, e := range entries {
		keys[i] = e.key
	}
	st, err := w.open()
	if err == nil {
		err = st.remove(ctx, keys)
	}
	w.observe(ctx, err)
	return err
}

// observe logs the start and the end of an outage.
func (w *writer) observe(ctx context.Context, err error) {
	if err != nil && ctx.Err() != nil {
		return
	}
	wasFailing := w.failing.Swap(err != nil)
	switch {
	case err != nil && !wasFailing:
		w.log.Warn("checkpoint.unavailable", "error", host.Masked(err), "detail", "jobs go on, but may repeat more work after a crash")
	case err == nil && wasFailing:
		w.log.Info("checkpoint.available")
	}
}
