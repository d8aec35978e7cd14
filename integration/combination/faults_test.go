package combination

import (
	"slices"
	"time"
)

// This file tells when the injected faults had their effects.

// recoveryTime bounds how long a host takes to notice that a server is back.
const recoveryTime = time.Second

// callTimeout limits a call to the state store. After a timeout, publishes fail at once for as long again.
const callTimeout = 2 * time.Second

type period struct{ begin, end time.Time }

func (p period) overlaps(from, to time.Time) bool { return !p.begin.After(to) && !p.end.Before(from) }

// hits reports whether an event is a fault of a server.
func (h *history) hits(e *event, s server) bool {
	isOnBroker := h.storesOnBroker && s != deadStore && e.server == broker
	return e.isServerFault() && (e.server == s || isOnBroker)
}

// outages returns the periods in which one of the servers was unusable. Faults in quick succession make one.
func (h *history) outages(servers ...server) (periods []period) {
	for _, e := range h.events {
		if !slices.ContainsFunc(servers, func(s server) bool { return h.hits(e, s) }) {
			continue
		}
		if len(periods) == 0 || e.begin.After(periods[len(periods)-1].end) {
			periods = append(periods, period{begin: e.begin})
		}
		last := &periods[len(periods)-1]
		recovered := e.end.Add(recoveryTime + h.handlerLag)
		if e.is(actStall) && e.server == stateStore && e.duration >= callTimeout {
			recovered = e.end.Add(callTimeout + h.handlerLag)
		}
		if recovered.After(last.end) {
			last.end = recovered
		}
	}
	return periods
}

// downtime returns the length of the longest outage that overlaps the time between from and to.
func (h *history) downtime(s server, from, to time.Time) (longest time.Duration) {
	for _, p := range h.outages(s) {
		if p.overlaps(from, to) {
			longest = max(longest, p.end.Sub(p.begin))
		}
	}
	return longest
}

// isDown reports whether one of the servers was unusable at some time between from and to.
func (h *history) isDown(from, to time.Time, servers ...server) bool {
	return slices.ContainsFunc(h.outages(servers...), func(p period) bool { return p.overlaps(from, to) })
}

// isFaulty is isDown without the time that hosts take to recover.
func (h *history) isFaulty(from, to time.Time, s server) bool {
	return h.has(func(e *event) bool { return h.hits(e, s) && e.overlaps(from, to) })
}

// staysDown reports whether the servers were at no time all usable between from and to.
func (h *history) staysDown(from, to time.Time, servers ...server) bool {
	return slices.ContainsFunc(h.outages(servers...), func(p period) bool { return !p.begin.After(from) && !p.end.Before(to) })
}

// usableAt returns the first time from at on when a server was usable.
func (h *history) usableAt(s server, at time.Time) time.Time {
	for _, p := range h.outages(s) {
		if p.overlaps(at, at) {
			return p.end
		}
	}
	return at
}

// losses counts the faults between two times in which a host may have lost its deliveries.
func (h *history) losses(from, to time.Time) (n int) {
	for _, e := range h.events {
		isLoss := e.is(actCrash) || h.hits(e, broker)
		if isLoss && e.overlaps(from.Add(-h.handlerLag), to) {
			n++
		}
	}
	return n
}

// isRebalancing reports whether partitions may have moved between two times, because a host came or went.
func (h *history) isRebalancing(from, to time.Time) bool {
	return h.rebalanceTime > 0 && h.has(func(e *event) bool {
		return e.is(actCrash, actRestart) && e.overlaps(from.Add(-h.rebalanceTime), to)
	})
}

// leavesJobsBehind reports whether an event ends a host that cannot requeue its jobs.
func (h *history) leavesJobsBehind(e *event) bool {
	return e.is(actCrash) || (e.is(actRestart) && h.isDown(e.begin, e.end, broker))
}
