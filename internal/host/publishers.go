package host

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
)

// Publishers takes jobs through the program's middleware and the features' interceptors to a driver.
type Publishers struct {
	*Settings
	connections *Connections
	stores      *Stores
	queues      *Queues
	features    *Features
	hooks       *Hooks

	pool       publisherPool
	isVerified atomic.Bool // see VerifyProducer
}

// CloseIdle closes the open publishers, of which none may be in use. The next publish opens a new one.
func (p *Publishers) CloseIdle() { p.pool.drop(func(string) bool { return true }) }

// publisherPool keeps one open publisher per process.
type publisherPool struct {
	mu      sync.Mutex
	entries map[string]*publisherEntry
	closed  bool
}

type publisherEntry struct {
	ready     chan struct{} // closed once the other fields are set
	port      core.PublishPort
	publisher *core.Publisher
	err       error
	// direct is the publisher of ForwardAlone, from its first use on.
	direct atomic.Pointer[core.Publisher]
}

// openPublisher returns the open entry of a process. Concurrent callers share one attempt
// to connect, and a broker that is down does not block other processes.
func (p *Publishers) openPublisher(ctx context.Context, name string) (*publisherEntry, error) {
	for {
		entry, created, err := p.pool.entry(name)
		if err != nil {
			return nil, err
		}
		if created {
			entry.port, entry.publisher, entry.err = p.newPublisher(ctx, name)
			if p.pool.finish(name, entry) || entry.err != nil {
				return entry, entry.err
			}
			continue
		}
		select {
		case <-entry.ready:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if entry.err == nil && entry.publisher != nil {
			return entry, nil
		}
		// The failure may have come from the other caller's context, so try again.
	}
}

// entry returns the entry of a process. If created is true, the caller must fill it in and
// call finish.
func (p *publisherPool) entry(name string) (entry *publisherEntry, created bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, false, core.ErrClosed
	}
	entry = p.entries[name]
	if entry != nil {
		return entry, false, nil
	}
	if p.entries == nil {
		p.entries = map[string]*publisherEntry{}
	}
	entry = &publisherEntry{ready: make(chan struct{})}
	p.entries[name] = entry
	return entry, true, nil
}

// finish releases the callers that wait for entry. It reports false, and closes the port,
// if the entry was dropped while it was connecting.
func (p *publisherPool) finish(name string, entry *publisherEntry) (kept bool) {
	p.mu.Lock()
	kept = p.entries[name] == entry
	if !kept {
		entry.publisher = nil
	} else if entry.err != nil {
		delete(p.entries, name)
	}
	close(entry.ready)
	p.mu.Unlock()
	if !kept && entry.err == nil {
		closeQuietly(entry.port)
	}
	return kept
}

// drop closes the publishers of the processes that match. The next use opens new ones.
func (p *publisherPool) drop(match func(name string) bool) {
	var closing sync.WaitGroup
	defer closing.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, entry := range p.entries {
		if !match(name) {
			continue
		}
		delete(p.entries, name)
		select {
		case <-entry.ready:
			closing.Go(func() { closeQuietly(entry.port) })
		default: // finish closes it
		}
	}
}

func (p *publisherPool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.drop(func(string) bool { return true })
}

// closeQuietly closes a port or driver whose work has been confirmed or reported as failed.
func closeQuietly(c interface{ Close(context.Context) error }) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = c.Close(ctx)
}
