package audit

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	writeBatch    = 100
	retryInterval = 5 * time.Second
)

// writer stores entries in the background. During an outage it keeps as many as the lists hold.
type writer struct {
	log      *slog.Logger
	open     opener
	lifetime context.Context // ends at close
	stop     context.CancelFunc
	flushing chan struct{} // cap 1; held during a flush, which keeps the writes in order

	mu      sync.Mutex
	pending map[list][]*Entry // oldest first; an entry stays until it is stored
	running bool              // a goroutine is in run
	failing bool              // the outage has been logged
}

func newWriter(log *slog.Logger, open opener) *writer {
	lifetime, stop := context.WithCancel(context.Background())
	return &writer{log: log, open: open, lifetime: lifetime, stop: stop, flushing: make(chan struct{}, 1), pending: map[list][]*Entry{}}
}

// add never waits for the store.
func (w *writer) add(e Entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	to := listOf(e)
	w.pending[to] = append(w.pending[to], &e)
	if len(w.pending[to]) > to.limit {
		w.pending[to] = w.pending[to][1:]
	}
	if !w.running {
		w.running = true
		go w.run()
	}
}

// run returns when nothing is pending, or after close.
func (w *writer) run() {
	for w.hasWork() {
		if err := w.flush(w.lifetime); err != nil && w.lifetime.Err() == nil {
			w.warn(err)
			wait.Sleep(w.lifetime, retryInterval)
		}
	}
}

// hasWork clears running if there is none.
func (w *writer) hasWork() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = len(w.pending) > 0 && w.lifetime.Err() == nil
	return w.running
}

// warn logs the first error of an outage.
func (w *writer) warn(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.failing {
		w.failing = true
		w.log.Warn("audit.not_stored", "error", host.Masked(err))
	}
}

// flush stores the entries that are pending when it begins.
func (w *writer) flush(ctx context.Context) error {
	select {
	case w.flushing <- struct{}{}:
		defer func() { <-w.flushing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, to := range lists {
		for batch := range slices.Chunk(w.queued(to), writeBatch) {
			st, _, err := w.open()
			if err != nil {
				return err
			}
			if err := st.write(ctx, to, valuesOf(batch)); err != nil {
				return err
			}
			w.remove(to, batch)
		}
	}
	return nil
}

func (w *writer) queued(to list) []*Entry {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.pending[to])
}

func (w *writer) remove(from list, stored []*Entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failing = false
	w.pending[from] = slices.DeleteFunc(w.pending[from], func(e *Entry) bool { return slices.Contains(stored, e) })
	if len(w.pending[from]) == 0 {
		delete(w.pending, from)
	}
}

func valuesOf(entries []*Entry) []Entry {
	values := make([]Entry, len(entries))
	for i, e := range entries {
		values[i] = *e
	}
	return values
}

// close makes a last attempt to store the pending entries.
func (w *writer) close(ctx context.Context) {
	defer w.stop()
	if err := w.flush(ctx); err != nil {
		w.warn(err)
	}
}
