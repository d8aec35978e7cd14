package fleet

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// overdueAfter is the silence after which a host has missed a heartbeat.
const overdueAfter = heartbeatInterval + 2*pollInterval

// markLost sets the silence of each host, and the health of those that are lost. An outage of the store is no
// silence of a host, so that starts again at its end.
func (r roster) markLost() {
	wasOutage := slices.ContainsFunc(r.hosts, r.hasOutlastedGap)
	hasKeptHostOut := wasOutage || slices.ContainsFunc(r.hosts, r.hasStartedInGap)
	for i := range r.hosts {
		h := &r.hosts[i]
		h.silence = r.at.Sub(h.SeenAt)
		if wasOutage && r.gapFrom.Sub(h.SeenAt) <= lostAfter {
			h.silence = min(h.silence, r.at.Sub(r.gapTo))
			h.isAwaited = h.SeenAt.Before(r.gapTo) && h.silence <= lostAfter
		}
		h.leftInOutage = hasKeptHostOut && r.wasAliveAtGap(*h) && h.SeenAt.Before(r.gapTo)
		if h.silence > lostAfter {
			h.Health = HealthLost
		}
	}
}

// hasOutlastedGap reports whether a host was alive throughout the latest gap, which was therefore an outage.
func (r roster) hasOutlastedGap(h heartbeat) bool {
	return r.wasAliveAtGap(h) && !h.SeenAt.Before(r.gapTo)
}

// hasStartedInGap reports whether a new host has had to wait for the end of the latest gap, which was therefore an outage.
func (r roster) hasStartedInGap(h heartbeat) bool {
	return r.gapTo.Sub(h.StartedAt) > maxGap && !h.SeenAt.Before(r.gapTo)
}

// wasAliveAtGap reports whether a host was alive when the latest gap began.
func (r roster) wasAliveAtGap(h heartbeat) bool {
	startedBefore := h.StartedAt.Sub(r.gapFrom) < time.Second // StartedAt is rounded.
	return startedBefore && r.gapFrom.Sub(h.SeenAt) <= lostAfter
}

// offerRollCall tells the state store how to find out whether the hosts are back after an outage.
func (f *Feature) offerRollCall() {
	if f.Role() == host.RoleClient || !f.Stores.InFleet() {
		return
	}
	shared, err := f.Stores.State()
	if err != nil { // the features that need the store report that
		return
	}
	shared.SetHosts(rollCall{storeOn(shared.Quiet())})
}

// rollCall implements state.Hosts.
type rollCall struct{ store store }

func (c rollCall) AreBack(ctx context.Context, ago time.Duration) bool {
	r, err := c.store.readRoster(ctx)
	return err == nil && !slices.ContainsFunc(r.hosts, func(h heartbeat) bool {
		age := r.at.Sub(h.SeenAt)
		return age > overdueAfter && age <= ago+overdueAfter
	})
}

func (c rollCall) LatestGap(ctx context.Context) (state.Gap, bool) {
	r, err := c.store.readRoster(ctx)
	if err != nil {
		return state.Gap{}, false
	}
	owners := slices.DeleteFunc(r.hosts, func(h heartbeat) bool { return !r.wasAliveAtGap(h) })
	machine, _ := os.Hostname() // as in the heartbeats
	isBackOrRemote := func(h heartbeat) bool { return r.hasOutlastedGap(h) || h.Name != machine }
	now := time.Now()
	return state.Gap{
		From:    now.Add(r.gapFrom.Sub(r.at)),
		To:      now.Add(r.gapTo.Sub(r.at)),
		IsLocal: !slices.ContainsFunc(owners, isBackOrRemote),
	}, len(owners) > 0
}
