package state

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// Gap is a time in which no host reached the store, although some had not stopped. Either the store was down, or
// they had all crashed. Its times are on this host's clock.
type Gap struct {
	From, To time.Time
	// IsLocal means that those hosts are all silent, and on this machine. If they are alive, they can reach the
	// store as this host can. So a host that restarts after a crash need not wait long for its predecessor.
	IsLocal bool
}

func (gap Gap) wasCrash() bool { return gap.IsLocal && time.Since(gap.To) >= renewalTime }

// joinGrace begins the grace period of an outage that ended just before this host's start, and so failed none of its calls.
// It reads the list of hosts once, before the first new lease.
func (s *Store) joinGrace() {
	g := s.grace
	if time.Since(g.created) > leaseMargin || s.health.Down() {
		return
	}
	g.joining <- struct{}{}
	defer func() { <-g.joining }()
	g.mu.Lock()
	hosts := g.hosts
	g.mu.Unlock()
	if hosts == nil || g.hasJoined {
		return
	}
	g.hasJoined = true
	gap, found := hosts.LatestGap(g.ctx)
	if !found || gap.wasCrash() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	hasSeenOutage := !g.until.IsZero()
	if hasSeenOutage || g.ctx.Err() != nil {
		return
	}
	until := gap.To.Add(leaseMargin)
	g.beginLocked(gap.From, until)
	if gap.IsLocal {
		g.calling.Go(func() { g.endAfterCrash(hosts, gap, until) })
	}
}

// endAfterCrash ends the grace period that lasts until a time, unless one of the silent hosts reports soon.
// That would show an outage, from which the others may return later.
func (g *grace) endAfterCrash(hosts Hosts, gap Gap, until time.Time) {
	if !wait.Sleep(g.ctx, time.Until(gap.To.Add(renewalTime))) {
		return
	}
	latest, found := hosts.LatestGap(g.ctx)
	if found && latest.IsLocal {
		g.moveEnd(until, time.Now())
	}
}

// MayMissHosts reports whether the list of hosts shows an outage from which a host may not have returned yet.
// That is the case if a host has recently fallen silent, or if a gap has just ended.
func (s *Store) MayMissHosts(ctx context.Context) bool {
	s.grace.mu.Lock()
	hosts := s.grace.hosts
	s.grace.mu.Unlock()
	if hosts == nil {
		return false
	}
	if !hosts.AreBack(ctx, leaseMargin) {
		return true
	}
	gap, found := hosts.LatestGap(ctx)
	return found && time.Since(gap.To) < leaseMargin
}
