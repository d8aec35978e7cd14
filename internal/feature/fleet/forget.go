package fleet

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

// goneAfter is the silence after which a host that has a successor counts as ended. The successor's
// next heartbeat comes before lostAfter, so a quick restart is never a problem.
const goneAfter = 2 * heartbeatInterval

// Forget removes the lost hosts that have a name or an id from the list, and returns them. A host
// that is alive after all returns with its next heartbeat.
func (f *Feature) Forget(ctx context.Context, nameOrID string) (forgotten []HostStatus, _ error) {
	store, _, err := f.openStore()
	if err != nil {
		return nil, err
	}
	r, err := store.readRoster(ctx)
	if err != nil {
		return nil, err
	}
	for _, h := range r.hosts {
		isOtherHost := h.Name != nameOrID && h.ID != nameOrID
		if h.Health != HealthLost || isOtherHost {
			continue
		}
		_, err = store.removeHeartbeat(ctx, h.ID)
		if err != nil {
			return forgotten, err
		}
		forgotten = append(forgotten, h.HostStatus)
	}
	if len(forgotten) == 0 {
		return nil, host.Errorf(host.ErrInvalid, "no lost host has the name or id %s", strconv.Quote(nameOrID))
	}
	return forgotten, nil
}

// forgetPredecessors removes the hosts that this one has replaced after their crash. It tries again
// at later heartbeats until each host that could be one has either reported or stayed silent.
// The caller holds polling.
func (a *agent) forgetPredecessors(ctx context.Context, own HostStatus) {
	if a.predecessorsForgotten {
		return
	}
	// If each new host read all heartbeats, the cost of a deploy would grow with the square of the hosts.
	uptime := time.Since(a.started)
	silence, err := a.store.longestSilence(ctx)
	if err != nil || silence < goneAfter {
		a.predecessorsForgotten = err == nil && silence < uptime
		return
	}
	r, err := a.store.readRoster(ctx)
	if err != nil || r.reconnecting() {
		return
	}
	startedAt := r.at.Add(-time.Since(a.started))
	others := slices.DeleteFunc(r.hosts, func(h heartbeat) bool { return h.ID == a.id })
	// A host that crashes again at once has had no time to do this, so the search follows the chain.
	for {
		i := findPredecessor(others, own, startedAt)
		if i < 0 {
			a.predecessorsForgotten = true
			return
		}
		previous := others[i]
		// Without an awaited host in the list, the others would end their grace period and take its leases.
		if previous.silence < goneAfter || previous.isAwaited {
			return
		}
		if !previous.leftInOutage {
			err = a.feature.recordCrash(ctx, previous.HostStatus)
		}
		if err != nil {
			return
		}
		removed, err := a.store.removeHeartbeat(ctx, previous.ID)
		if err != nil {
			return
		}
		others = slices.Delete(others, i, i+1)
		if !removed { // another new host has replaced that one
			continue
		}
		startedAt = previous.StartedAt.Add(time.Second) // StartedAt is rounded.
	}
}

// isReplaced returns a function that selects the hosts whose processes others run, and that were lost long ago
// or have left during an outage.
func (r roster) isReplaced() func(heartbeat) bool {
	served := map[string]bool{}
	for _, h := range r.hosts {
		for _, p := range h.Processes {
			served[p.Process] = served[p.Process] || h.Health != HealthLost
		}
	}
	return func(h heartbeat) bool {
		isMissed := slices.ContainsFunc(h.Processes, func(p HostProcess) bool { return p.works() && !served[p.Process] })
		hasLeft := h.leftInOutage && h.Health == HealthLost
		return (h.silence > lostRetention || hasLeft) && !isMissed
	}
}

// forgetReplaced deletes such hosts now and then. Readers already leave them out. The caller holds polling.
func (a *agent) forgetReplaced(ctx context.Context) {
	if time.Since(a.tidiedAt) < lostRetention {
		return
	}
	silence, err := a.store.longestSilence(ctx)
	if err != nil {
		return
	}
	if silence <= lostRetention || !a.store.TakeTurn(ctx, "hosts", a.id, lostRetention) {
		a.tidiedAt = time.Now()
		return
	}
	r, err := a.store.readRoster(ctx)
	if err != nil {
		return
	}
	isReplaced := r.isReplaced()
	i := slices.IndexFunc(r.hosts, isReplaced)
	if i < 0 {
		a.tidiedAt = time.Now()
		return
	}
	// One deletion for each heartbeat keeps the polls on time. The next one repeats it after an error.
	_, _ = a.store.removeHeartbeat(ctx, r.hosts[i].ID)
}

// forgetLeft deletes the hosts that have left during an outage, once the others have had time to return. Readers leave
// them out only while they can see that outage, which ends with the next one or with a deploy. The caller holds polling.
func (a *agent) forgetLeft(ctx context.Context) {
	if time.Since(cmp.Or(a.followedAt, a.started)) > maxGap {
		a.outageEndedAt = time.Now()
	}
	a.followedAt = time.Now()
	if a.outageEndedAt.IsZero() || time.Since(a.outageEndedAt) <= lostAfter {
		return
	}
	r, err := a.store.readRoster(ctx)
	if err != nil {
		return
	}
	isReplaced := r.isReplaced()
	for _, h := range r.hosts {
		if !h.leftInOutage || !isReplaced(h) {
			continue
		}
		removed, err := a.store.removeHeartbeat(ctx, h.ID)
		if err != nil {
			return
		}
		if removed {
			a.feature.Logger().Warn("fleet.host_left", "host", h.Name, "pid", h.PID, "detail", "it has not returned after an outage of the state store, and counts as stopped")
		}
	}
	a.outageEndedAt = time.Time{}
}

// findPredecessor returns the index of the host on the same machine that fell silent last before a
// start, or -1. It prefers one with the same processes to one that only has some in common.
func findPredecessor(hosts []heartbeat, own HostStatus, startedAt time.Time) int {
	best := -1
	bestIsEqual := false
	for i, h := range hosts {
		common := countCommonProcesses(h.HostStatus, own)
		if h.Name != own.Name || common == 0 || h.SeenAt.After(startedAt) {
			continue
		}
		isEqual := common == len(h.Processes) && common == len(own.Processes)
		isLater := best < 0 || h.SeenAt.After(hosts[best].SeenAt)
		fitsBetter := isEqual && !bestIsEqual
		winsTie := isEqual == bestIsEqual && isLater
		if fitsBetter || winsTie {
			best = i
			bestIsEqual = isEqual
		}
	}
	return best
}

func countCommonProcesses(a, b HostStatus) (common int) {
	names := map[string]bool{}
	for _, p := range a.Processes {
		names[p.Process] = true
	}
	for _, p := range b.Processes {
		if names[p.Process] {
			common++
		}
	}
	return common
}
