package state

import "time"

// Gap is a time in which no host reached the store, although some had not stopped. Either the store was down, or
// they had all crashed. Its times are on this host's clock.
type Gap struct {
	From, To time.Time
	// IsLocal means that those hosts are all silent, and on this machine. If they are alive, they can reach the
	// store as this host can. So a host that restarts after a crash need not wait long for its predecessor.
	IsLocal bool
}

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
	if !found {
		return
	}
	until := gap.To.Add(leaseMargin)
	if gap.IsLocal {
		until = gap.To.Add(renewalTime)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.until.IsZero() { // otherwise this host has seen the outage itself
		g.beginLocked(gap.From, until)
	}
}
