package history

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

const (
	flushInterval = time.Second
	closeTimeout  = 1500 * time.Millisecond // leaves time for the features that close later
)

// storeFunc is openStore for one Service.
type storeFunc func() (_ store, shared bool, _ error)

// recorder moves the counts of one OS process to the store. It has its own goroutine from the
// first job on, because Attachment.Run ends before the last job and does not run in children.
type recorder struct {
	id      string
	store   storeFunc
	log     *slog.Logger
	started sync.Once
	stop    func() // ends the goroutine and waits for it

	mu        sync.Mutex
	processes []*recorded // entries are appended and never removed
	byName    map[string]*recorded
}

type recorded struct {
	name    string
	counter counter
	buffer  buffer // belongs to the goroutine, and then to close
}

func newRecorder(store storeFunc, log *slog.Logger) *recorder {
	return &recorder{id: rand.Text(), store: store, log: log, stop: func() {}, byName: map[string]*recorded{}}
}

// counter returns the counter that the engines of a process share.
func (r *recorder) counter(process string) *counter {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p, ok := r.byName[process]; ok {
		return &p.counter
	}
	p := &recorded{name: process, counter: counter{types: map[string]*tally{}, onNewType: func() { r.started.Do(r.start) }}}
	r.processes = append(r.processes, p)
	r.byName[process] = p
	return &p.counter
}

func (r *recorder) start() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	r.stop = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		tick := time.NewTicker(flushInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				_ = r.flush(ctx, flushInterval) // the store logs its outages
			case <-ctx.Done():
				return
			}
		}
	})
}

func (r *recorder) all() []*recorded {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.processes
}

// flush empties the counters into the buffers, and writes those in rounds until they are empty, a
// write fails or a round ends after the time limit.
func (r *recorder) flush(ctx context.Context, limit time.Duration) error {
	processes, now := r.all(), time.Now()
	for _, p := range processes {
		p.buffer.push(now, p.counter.take())
	}
	store, _, err := r.store()
	for more := true; more && err == nil && time.Since(now) < limit; {
		more = false
		for _, p := range processes {
			w, ok := p.buffer.next()
			if !ok {
				continue
			}
			err = store.add(ctx, p.name, r.id, w)
			if err != nil {
				break
			}
			p.buffer.confirm()
			more = true
		}
	}
	return err
}

// close writes the remaining counts, or logs their loss.
func (r *recorder) close(ctx context.Context) error {
	r.started.Do(func() {})
	r.stop()
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	err := r.flush(ctx, closeTimeout)
	if errors.Is(err, errors.ErrUnsupported) { // a reload has turned the history off
		return nil
	} else if err == nil {
		// If counts are left without an error, flush has run out of time.
		err = context.DeadlineExceeded
	}
	for _, p := range r.all() {
		if n := p.buffer.attempts(); n > 0 {
			r.log.Warn("history.dropped", "process", p.name, "count", n, "error", host.Masked(err))
		}
	}
	return nil
}
