package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

// overdueAfter is the silence after which a host has missed a heartbeat.
const overdueAfter = heartbeatInterval + 2*pollInterval

// markLost sets the silence of each host, and the health of those that are lost. An outage of the store is no
// silence of a host, so that starts again at its end.
func (r roster) markLost() {
	wasOutage := slices.ContainsFunc(r.hosts, r.hasOutlastedGap)
	for i := range r.hosts {
		h := &r.hosts[i]
		h.silence = r.at.Sub(h.SeenAt)
		if wasOutage && r.gapFrom.Sub(h.SeenAt) <= lostAfter {
			h.silence = min(h.silence, r.at.Sub(r.gapTo))
		}
		if h.silence > lostAfter {
			h.Health = HealthLost
		}
	}
}

// hasOutlastedGap reports whether a host was alive throughout the latest gap, which was therefore an outage.
func (r roster) hasOutlastedGap(h heartbeat) bool {
	startedBefore := h.StartedAt.Sub(r.gapFrom) < time.Second // StartedAt is rounded.
	return startedBefore && !h.SeenAt.Before(r.gapTo)
}

// offerRollCall tells the state store how to find out whether the hosts are back after an outage.
func offerRollCall(s *host.Service) {
	if s.Role() == host.RoleClient || !s.InFleet() {
		return
	}
	shared, err := s.State()
	if err != nil { // the features that need the store report that
		return
	}
	hosts := storeOn(shared.Quiet())
	shared.SetRollCall(func(ctx context.Context, ago time.Duration) bool {
		r, err := hosts.readRoster(ctx)
		return err == nil && !slices.ContainsFunc(r.hosts, func(h heartbeat) bool {
			age := r.at.Sub(h.SeenAt)
			return age > overdueAfter && age <= ago+overdueAfter
		})
	})
}
