package lease

import (
	"context"
	"strconv"
	"time"
)

// expiredBy returns the server time, in milliseconds, by which a lease must have ended for its owner to count
// as crashed. For one lease after an outage it is 0, which only a missing lease meets; see package leasetime.
//
// The script must not use its own time instead. The server may stall before it runs the call.
func (m *Manager) expiredBy(ctx context.Context) (int64, error) {
	now := m.Clock.Millis()
	reachableFor := m.contact.Unbroken(m.maxGap())
	if m.Opening != nil {
		reachableFor = min(reachableFor, m.Opening.Unbroken(m.maxGap()))
	}
	if reachableFor < m.ttl {
		return 0, nil
	}
	hasRestarted, err := m.hasJustRestarted(ctx)
	if err != nil || hasRestarted {
		return 0, err
	}
	return now, nil
}

// hasJustRestarted tells a new worker of an outage that ended before its start. It is false if the user may
// not run INFO.
func (m *Manager) hasJustRestarted(ctx context.Context) (bool, error) {
	info, err := m.q.Info(ctx, "server")
	if err != nil {
		return false, m.q.Wrap("read the server's uptime", err)
	}
	seconds, err := strconv.Atoi(info["uptime_in_seconds"])
	isKnown := err == nil
	// The server rounds its uptime by up to a second.
	return isKnown && time.Duration(seconds+1)*time.Second < m.ttl, nil
}
