package consume

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wakeorder"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// Source is one subscription. The driver's keeper renews its lease, and the watcher wakes it.
type Source struct {
	group   *Group
	db      *broker.Database
	Binding core.Binding
	options Timing
	health  health
	Cursor  Cursor
	Keys    *keyedSource // nil unless the queue is keyed

	fetching     context.Context // ends with Stop
	StopFetching context.CancelFunc
	Woken        chan struct{} // capacity 1
	Idle         atomic.Bool   // Receive waits for the watcher
	// active reports that there have been jobs since the source was last idle.
	active    atomic.Bool
	wakeOrder wakeorder.Order
	// mayNeedHelp asks the next poll to call all workers if the queue still has jobs.
	mayNeedHelp atomic.Bool
	// knowsOfBurst is set from a full claim or a call for help until the source is idle.
	knowsOfBurst atomic.Bool

	receiving  sync.Mutex // held during Receive, and guards the next three
	failing    bool       // the latest claim has failed
	wasRescan  bool       // the latest claim has begun at the front
	hasEmptied bool       // the latest claim has taken all jobs of a queue without keys

	open  context.Context // ends when Close gives up on the settlements
	abort context.CancelFunc
	// unfinished counts the batches that Settle is still applying.
	unfinished notify.Pending

	mu     sync.Mutex
	leases []*lease.Lease // the last one is current; the others are lost, and yet to be given up

	closeOnce sync.Once
	closeErr  error
}

// Open takes a lease on the queue of a valid binding, and adds its source to the group.
func (g *Group) Open(ctx context.Context, b core.Binding, options Timing, n core.Notices) (_ core.Source, err error) {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	began := time.Now()
	defer func() {
		if errors.Is(err, core.ErrUnavailable) {
			g.Keeper.contact.Interrupt()
		}
	}()
	err = g.db.Verify(ctx)
	if err == nil && b.IsKeyed() {
		err = g.db.WrapSetup("check the tables", pgsql.Verify(ctx, g.db.Work, pgsql.Keys))
	}
	if err != nil {
		return nil, err
	}
	err = g.StartBackground()
	if err != nil {
		return nil, err
	}
	s := &Source{
		group: g, db: g.db, Binding: b, options: options, Woken: make(chan struct{}, 1),
		health: health{notices: n, queue: b.Queue}, Cursor: Cursor{After: jobtable.FromFront()},
	}
	s.active.Store(true)
	var paused bool
	err = s.takeLease(ctx, pgsql.Exec(jobtable.SelectPaused, b.Queue).Into(&paused))
	if err != nil {
		return nil, g.db.WrapSetup("take a lease on "+b.Queue, err)
	}
	if time.Since(began) > options.Lease/2 {
		g.Keeper.contact.Interrupt()
	}
	s.fetching, s.StopFetching = context.WithCancel(context.Background())
	s.open, s.abort = context.WithCancel(context.Background())
	s.health.setPaused(paused)
	if b.IsKeyed() {
		s.startKeys()
	}
	g.Sources.add(s)
	g.Keeper.Hurry()
	g.Recoverer.Hurry()
	g.watcher.hurry()
	return s, nil
}

// Capabilities returns those of the driver.
func (s *Source) Capabilities() core.Capabilities { return s.group.capabilities() }

// Stop ends the claims. Settlements go on.
func (s *Source) Stop(context.Context) error {
	s.StopFetching()
	return nil
}

// Close requeues the unsettled jobs. If that fails, other workers recover them when the lease expires.
func (s *Source) Close(ctx context.Context) error {
	s.closeOnce.Do(func() { s.closeErr = s.close(ctx) })
	return s.closeErr
}

func (s *Source) close(ctx context.Context) error {
	s.StopFetching()
	s.receiving.Lock()
	defer s.receiving.Unlock()
	if s.Keys != nil {
		s.Keys.intake.Wait()
	}
	notify.Wait(ctx, s.unfinished.Zero())
	s.abort()
	<-s.unfinished.Zero()
	s.group.Sources.remove(s)
	s.health.close()
	for _, l := range s.allLeases() {
		l.Lose()
	}
	err := s.giveUpLostLeases(ctx)
	if err != nil {
		err = s.db.Wrap("requeue the jobs of "+s.Binding.Queue, err)
		return fmt.Errorf("%w; other workers recover them when the lease of %s expires", err, s.options.Lease)
	}
	if len(s.group.Sources.All()) == 0 { // See leasetime.Grace.
		s.group.Keeper.DeleteExpired(ctx)
	}
	return nil
}

func (s *Source) wake() { notify.Wake(s.Woken) }

// sourceSet holds the open sources of a driver. It is safe for concurrent use.
type sourceSet struct {
	mu sync.Mutex
	// sources is replaced at each change, so the result of all stays valid without the lock.
	sources []*Source
}

func (set *sourceSet) add(s *Source) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.sources = append(slices.Clone(set.sources), s)
}

func (set *sourceSet) remove(s *Source) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.sources = slices.DeleteFunc(slices.Clone(set.sources), func(other *Source) bool { return other == s })
}

// All returns a slice that the caller must not change.
func (set *sourceSet) All() []*Source {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.sources
}

// queuesOf returns the queues of sources, each once.
func queuesOf(sources []*Source) []string {
	queues := make([]string, len(sources))
	for i, s := range sources {
		queues[i] = s.Binding.Queue
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}
