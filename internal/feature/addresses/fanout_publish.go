package addresses

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/state"
)

// fanOutGuard keeps the publishes to one process from missing a subscriber.
type fanOutGuard struct {
	book      *Book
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
	err := g.book.CheckFanOut(ctx, g.process)
	if err == nil {
		err = g.book.checkLateStarts(ctx, g.process)
	}
	if err == nil {
		err = g.book.declareSubscribers(ctx, g.process)
	}
	if err == nil {
		err = ctx.Err() // An interrupted check has proved nothing.
	}
	g.hasPassed.Store(err == nil)
	return err
}

// checkLateStarts refuses a publish that a subscriber would skip, because its hosts are still on another broker.
func (b *Book) checkLateStarts(ctx context.Context, p *config.Process) error {
	driver, _ := b.Connections.CurrentDriver(p.Transport) // The publish reports an error.
	starter, canStartLate := driver.(address.LateStarter)
	if !canStartLate {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, name := range slices.Concat(b.Queues.Subscribers(p.Name), []string{p.Name}) {
		subscriber := b.Config().Process(name)
		if subscriber == nil || !starter.StartsAtEnd(b.Binding(subscriber)) {
			continue
		}
		stored, _ := b.read(ctx, name) // A store that fails is no evidence.
		hasMoved := anyHosted(stored, func(e entry) bool { return !b.isAddressOf(subscriber, e) })
		if hasMoved && !b.hasPosition(ctx, subscriber, stored) {
			return core.Setupf("subscriber %s would miss this event, because it starts at the end of queue %s and has no position there yet: "+
				"remove its kafka.start, or wait until one of its hosts is ready there", name, subscriber.Queue)
		}
	}
	return nil
}

// hasPosition also asks the broker, because a host stores its address before it has joined its group.
func (b *Book) hasPosition(ctx context.Context, p *config.Process, stored []state.Report[entry]) bool {
	if !b.isHostedNow(p, stored) {
		return false
	}
	driver, _ := b.Connections.CurrentDriver(p.Transport) // The publish reports an error.
	keeper, keepsPositions := driver.(address.PositionKeeper)
	if !keepsPositions {
		return true
	}
	hasOwn, _, err := keeper.Positions(ctx, b.Binding(p))
	return hasOwn || err != nil
}

// declareSubscribers creates the queues of the subscribers whose hosts have yet to arrive. Unlike a log, an exchange
// keeps nothing for them.
func (b *Book) declareSubscribers(ctx context.Context, p *config.Process) error {
	if p.Traits.BacklogPerProcess {
		return nil
	}
	reading, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, name := range b.Queues.Subscribers(p.Name) {
		peer := b.Config().Process(name)
		stored, _ := b.read(reading, name) // Without the store, the config decides.
		if peer == nil || b.isHostedNow(peer, stored) {
			continue
		}
		_, err := b.Publishers.Port(ctx, name)
		if setuperr.Is(err) { // This program's user may lack the right to that queue.
			b.Logger().Warn("subscribers.not_declared", "process", name, "error", host.Masked(err),
				"fix", "run consumer topology apply: until its queue exists, this subscriber misses the events")
		} else if err != nil {
			return err
		}
	}
	return nil
}
