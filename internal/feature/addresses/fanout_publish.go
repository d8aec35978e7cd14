package addresses

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// fanOutGuard keeps the publishes to one process from missing a subscriber.
type fanOutGuard struct {
	service   *host.Service
	process   *config.Process
	hasPassed atomic.Bool
	// turn has a capacity of 1, so that concurrent first publishes share the check.
	turn chan struct{}
}

// intercept checks before each publish, until one check has passed.
func (g *fanOutGuard) intercept(next core.PublishFunc) core.PublishFunc {
	return func(ctx context.Context, jobs []core.Outgoing) []error {
		if !g.hasPassed.Load() {
			if err := g.check(ctx); err != nil {
				return slices.Repeat([]error{err}, len(jobs))
			}
		}
		return next(ctx, jobs)
	}
}

func (g *fanOutGuard) check(ctx context.Context) error {
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-g.turn }()
	if g.hasPassed.Load() {
		return nil
	}
	err := checkFanOut(ctx, g.service, g.process)
	if err == nil {
		err = g.declareSubscribers(ctx)
	}
	if err == nil {
		err = ctx.Err() // An interrupted check has proved nothing.
	}
	g.hasPassed.Store(err == nil)
	return err
}

// declareSubscribers creates the queues of the subscribers whose hosts have yet to arrive. Unlike a log, an exchange
// keeps nothing for them.
func (g *fanOutGuard) declareSubscribers(ctx context.Context) error {
	s := g.service
	if g.process.Traits.BacklogPerProcess {
		return nil
	}
	reading, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, name := range s.Subscribers(g.process.Name) {
		peer := s.Config().Process(name)
		stored, _ := read(reading, s, name) // Without the store, the config decides.
		isExpected := peer != nil && (peer.Enabled || anyHosted(stored, func(entry) bool { return true }))
		if !isExpected || isHostedNow(s, peer, stored) {
			continue
		}
		_, err := s.Port(ctx, name)
		if core.IsSetup(err) { // This program's user may lack the right to that queue.
			s.Logger().Warn("subscribers.not_declared", "process", name, "error", host.Masked(err),
				"fix", "run consumer topology apply: until its queue exists, this subscriber misses the events")
		} else if err != nil {
			return err
		}
	}
	return nil
}
