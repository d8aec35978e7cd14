package core

import (
	"context"
	"sync"
	"time"
)

// lossGroups cancels handlers when the source loses ownership of their deliveries. It runs one
// goroutine per Delivery.Lost channel, however many deliveries share it.
type lossGroups struct {
	parent context.Context

	mu     sync.Mutex
	groups map[<-chan struct{}]*lossGroup
}

// lossGroup is the reference-counted context of the deliveries that share a Lost channel.
type lossGroup struct {
	ctx    context.Context // handlers' parent; cancelled with ErrLost
	cancel context.CancelCauseFunc
	lost   <-chan struct{}
	users  int
}

func newLossGroups(parent context.Context) *lossGroups {
	return &lossGroups{parent: parent, groups: map[<-chan struct{}]*lossGroup{}}
}

// join puts each task whose delivery can be lost into its group.
func (g *lossGroups) join(tasks []*task) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, t := range tasks {
		if t.delivery.Lost != nil {
			t.loss = g.groupLocked(t.delivery.Lost)
			t.loss.users++
		}
	}
}

func (g *lossGroups) groupLocked(lost <-chan struct{}) *lossGroup {
	group := g.groups[lost]
	if group == nil {
		group = &lossGroup{lost: lost}
		group.ctx, group.cancel = context.WithCancelCause(g.parent)
		g.groups[lost] = group
		go group.watch()
	}
	return group
}

func (l *lossGroup) watch() {
	select {
	case <-l.lost:
		l.cancel(ErrLost)
	case <-l.ctx.Done(): // the group is empty, or the shutdown was forced
	}
}

// leave takes tasks out of their groups. The last task of a group ends it.
func (g *lossGroups) leave(tasks []*task) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, t := range tasks {
		group := t.loss
		if group == nil {
			continue
		}
		group.users--
		if group.users == 0 {
			delete(g.groups, group.lost)
			group.cancel(nil)
		}
	}
}

// renewLeases renews the leases of the deliveries in flight three times per lease duration, until
// ctx ends.
func renewLeases(ctx context.Context, s *settings, source Extender, inFlight *ledger) {
	interval := max(source.LeaseDuration()/3, time.Millisecond)
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		deliveries := inFlight.deliveries()
		if len(deliveries) == 0 {
			continue
		}
		call, cancel := context.WithTimeout(context.Background(), interval)
		for i, err := range source.ExtendLease(call, deliveries) {
			if err != nil {
				// Not fatal: the driver closes Lost once the lease is over.
				s.Logger.Warn("lease.extend", "process", s.Binding.Process, "ref", deliveries[i].Ref, "error", err)
			}
		}
		cancel()
	}
}
