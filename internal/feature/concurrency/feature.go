// Package concurrency limits how many jobs run at once across all hosts.
//
// A running job has one of the places of its key. Each engine is a holder, and the store keeps one
// leased entry per key and holder with the number of its places:
//
//	Admit ──────────► asks for places ──┐
//	Release, Complete ► count down ─────┼─► one call at a time, with absolute counts ─► store
//	background loop ──► frees, renews ──┘
//
// Only the reply to a call lets a job start, so a holder that cannot reach the store starts none.
// A lost call or reply is repaired by the next one.
package concurrency

import (
	"context"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// Feature implements the concurrency_limit section of a process. List it before the rate limit,
// so that a job without a place uses no turn.
func Feature(s *host.Service) (host.Attachment, error) {
	loops := newLoops()
	return host.Attachment{Name: "concurrency_limit", Close: loops.close, Extend: func(p *config.Process) core.Extension {
		if p.ConcurrencyLimit.Limit == 0 {
			return core.Extension{}
		}
		return s.WithState(func(store *state.Store) core.Extension {
			return newHolder(scripts{store}, p.Name, p.ConcurrencyLimit, loops).extension()
		})
	}}, nil
}

// loops owns the background goroutines of a Service's holders. One can outlive its engine, for an
// abandoned handler or for places that an outage has kept it from freeing.
type loops struct {
	ctx     context.Context // for store calls
	cancel  context.CancelFunc
	closing chan struct{}

	mu      sync.Mutex // orders start and close
	running sync.WaitGroup
}

func newLoops() *loops {
	ctx, cancel := context.WithCancel(context.Background())
	return &loops{ctx: ctx, cancel: cancel, closing: make(chan struct{})}
}

func (l *loops) start(loop func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.closing:
	default:
		l.running.Go(loop)
	}
}

// close gives each loop one more call to free places. The others expire.
func (l *loops) close(ctx context.Context) error {
	defer l.cancel()
	defer context.AfterFunc(ctx, l.cancel)()
	l.mu.Lock()
	close(l.closing)
	l.mu.Unlock()
	l.running.Wait()
	return nil
}
