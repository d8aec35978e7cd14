package core

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// lossGroups cancels handlers when the source loses ownership of their deliveries, or is no longer sure
// of it. It runs one goroutine for each ownership, however many deliveries share it.
type lossGroups struct {
	parent       context.Context
	reportLosses func()

	mu     sync.Mutex
	groups map[ownership]*lossGroup
}

// ownership has the channels Lost and Lapsed of a delivery.
type ownership struct{ lost, lapsed <-chan struct{} }

// lossGroup is the reference-counted context of the deliveries that share an ownership.
type lossGroup struct {
	ownership
	ctx    context.Context // handlers' parent; cancelled with jobrun.ErrLost
	cancel context.CancelCauseFunc
	users  int
}

func newLossGroups(parent context.Context, reportLosses func()) *lossGroups {
	return &lossGroups{parent: parent, reportLosses: reportLosses, groups: map[ownership]*lossGroup{}}
}

// join puts each task whose delivery can be lost into its group.
func (g *lossGroups) join(tasks []*task) {
	g.mu.Lock()
	defer g.mu.Unlock()
	var group *lossGroup // Most deliveries share it with the one before.
	for _, t := range tasks {
		owned := ownership{lost: t.delivery.Lost, lapsed: t.delivery.Lapsed}
		if owned == (ownership{}) {
			continue
		}
		if group == nil || group.ownership != owned {
			group = g.groupLocked(owned)
		}
		t.loss = group
		group.users++
	}
}

func (g *lossGroups) groupLocked(owned ownership) *lossGroup {
	group := g.groups[owned]
	if group == nil {
		group = &lossGroup{ownership: owned}
		group.ctx, group.cancel = context.WithCancelCause(g.parent)
		g.groups[owned] = group
		go group.watch(g.reportLosses)
	}
	return group
}

func (l *lossGroup) watch(reportLosses func()) {
	select {
	case <-l.lost:
		l.cancel(jobrun.ErrLost)
		reportLosses()
	case <-l.lapsed:
		l.cancel(jobrun.ErrLost)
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
			delete(g.groups, group.ownership)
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
	var outage warn.Outage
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
				outage.Failed(s.Logger).Warn("lease.extend", "process", s.Binding.Process, "ref", deliveries[i].Ref, "error", err)
			}
		}
		cancel()
	}
}
