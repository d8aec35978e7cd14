package history

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const flushInterval = time.Second

// storeFunc is the type of Feature.openStore.
type storeFunc func() (_ store, shared bool, _ error)

// recorder moves the counts of one OS process to the store. It writes while jobs end.
type recorder struct {
	id     string
	store  storeFunc
	log    *slog.Logger
	stream *writer.Stream

	mu        sync.Mutex
	processes []*recorded // entries are appended and never removed
	byName    map[string]*recorded
}

type recorded struct {
	name    string
	counter counter
	buffer  buffer // It belongs to the stream.
}

func newRecorder(w *writer.Writer, store storeFunc, log *slog.Logger) *recorder {
	r := &recorder{id: rand.Text(), store: store, log: log, byName: map[string]*recorded{}}
	r.stream = w.Stream(writer.Policy{Delay: flushInterval, Dropped: r.logLoss}, r.flush)
	return r
}

// counter returns the counter that the engines of a process share.
func (r *recorder) counter(process string) *counter {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p, ok := r.byName[process]; ok {
		return &p.counter
	}
	p := &recorded{name: process, counter: counter{types: map[string]*tally{}, onNewType: r.stream.Wake}}
	r.processes = append(r.processes, p)
	r.byName[process] = p
	return &p.counter
}

func (r *recorder) all() []*recorded {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.processes
}

// flush empties the counters into the buffers, and writes those in rounds until they are empty, a
// write fails or the next flush is due.
func (r *recorder) flush(ctx context.Context) error {
	processes, now := r.all(), time.Now()
	for _, p := range processes {
		taken := p.counter.take()
		p.buffer.push(now, taken)
		if len(taken) > 0 { // The counter keeps these types, so it does not tell of their next jobs.
			r.stream.Wake()
		}
	}
	store, _, err := r.store()
	if errors.Is(err, errors.ErrUnsupported) { // A reload has turned the history off.
		return nil
	}
	for more := true; more && err == nil; {
		if time.Since(now) >= flushInterval && !r.stream.IsClosing() {
			r.stream.Hurry()
			return nil
		}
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

func (r *recorder) logLoss(err error) {
	for _, p := range r.all() {
		if n := p.buffer.attempts(); n > 0 {
			r.log.Warn("history.dropped", "process", p.name, "count", n, "error", host.Masked(err))
		}
	}
}
