package checkpoint

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state/writer"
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

// saver stores the changed entries of all processes in batches.
type saver struct {
	open func() (store, error)
	log  *slog.Logger

	stream *writer.Stream
	outage warn.Outage

	mu      sync.Mutex
	pending map[*entry]struct{}
}

func newSaver(background *writer.Writer, open func() (store, error), log *slog.Logger) *saver {
	w := &saver{open: open, log: log, pending: map[*entry]struct{}{}}
	w.stream = background.Stream(writer.Policy{Delay: writeInterval, MustArrive: writer.Always}, w.flush)
	return w
}

func (w *saver) queueLocked(e *entry) {
	w.pending[e] = struct{}{}
	w.stream.Wake()
}

// flush stores the pending changes. Those that the store still lacks afterwards stay pending.
//
// Removals come first. A job whose message equals that of an ended one has the same key.
func (w *saver) flush(ctx context.Context) error {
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
	return err
}

func (w *saver) takePending() (ended, changed []*entry) {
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
func (w *saver) fitting(entries []*entry) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for size := 0; n < len(entries) && size < maxCallBytes; n++ {
		size += entryOverhead + len(entries[n].latest.Value)
	}
	return n
}

// requeue keeps the entries whose changes the store lacks. Beyond maxDelayedBytes it drops those of ended
// runs: most have their checkpoint in the envelope, and a record that stays expires.
func (w *saver) requeue(entries []*entry) {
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
			w.queueLocked(e)
		}
	}
}

// write stores the latest checkpoints of entries in one call.
func (w *saver) write(ctx context.Context, entries []*entry) error {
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

func (w *saver) remove(ctx context.Context, entries []*entry) error {
	keys := slicex.Map(entries, func(e *entry) string { return e.key })
	st, err := w.open()
	if err == nil {
		err = st.remove(ctx, keys)
	}
	w.observe(ctx, err)
	return err
}

// observe logs an outage.
func (w *saver) observe(ctx context.Context, err error) {
	if err != nil && ctx.Err() != nil {
		return
	}
	if err == nil {
		w.outage.Ended(w.log).Info("checkpoint.available")
		return
	}
	w.outage.Failed(w.log).Warn("checkpoint.unavailable", "error", host.Masked(err), "detail", "jobs go on, but may repeat more work after a crash")
}
