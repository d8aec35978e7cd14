// Package writer makes the background writes of a store. A feature says what to write. The writer
// decides when, repeats a write that fails, and makes the last one at exit.
//
// A feature whose changes merge, such as counts, keeps them itself and has a [Stream]. Any other has a [Queue].
// Streams never wait for each other, and one without changes has no goroutine.
package writer

import (
	"context"
	"errors"
	"sync"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// Writer owns the streams of one store. It is safe for concurrent use.
type Writer struct {
	calls   wait.Scope
	closing chan struct{}
	running sync.WaitGroup

	// mu also orders the start and end of each stream's goroutine with Close.
	mu   sync.Mutex
	lost error
	// late has the streams that were woken after Close.
	late []*Stream
}

// New returns a writer without streams.
func New() *Writer { return &Writer{closing: make(chan struct{})} }

// Close makes the last writes of all streams side by side, and the end of ctx interrupts them. It returns the errors
// of those that must arrive. Later changes wait for a further Close. Its calls must not overlap.
func (w *Writer) Close(ctx context.Context) error {
	defer w.calls.Renew()
	defer w.calls.EndWith(ctx)()
	w.mu.Lock()
	if !w.isClosing() {
		close(w.closing)
	}
	for _, s := range w.late {
		w.running.Go(s.run)
	}
	w.late = nil
	w.lost = nil
	w.mu.Unlock()
	w.running.Wait()
	return w.lost
}

func (w *Writer) isClosing() bool { return notify.IsClosed(w.closing) }

func (w *Writer) noteLoss(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lost = errors.Join(w.lost, err)
}
