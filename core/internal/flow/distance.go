package flow

import (
	"sync/atomic"
	"time"
)

const (
	// maxRoundTrip limits a sample, so that a stalled server does not make an engine hoard jobs.
	maxRoundTrip = 25 * time.Millisecond
	// maxDistanceLead is half the time for which an admission is valid.
	maxDistanceLead = 50 * time.Millisecond
	// overlapRatio is the largest ratio of a job's run time to the distance at which an overlap gains anything.
	overlapRatio = 100
)

// RoundTrip is the moving average of the time that a call to a server takes. Concurrent calls of Add may lose a sample.
type RoundTrip struct{ average atomic.Int64 }

// Add takes the time of one call.
func (r *RoundTrip) Add(took time.Duration) {
	before := r.Average()
	change := (min(took, maxRoundTrip) - before) / 4
	r.average.Store(int64(before + change))
}

// Average is 0 before the first call.
func (r *RoundTrip) Average() time.Duration { return time.Duration(r.average.Load()) }

// Overlaps reports whether the next job is fetched while the outcome of one that took cost is being stored.
// After a short job, the next is prefetched already. A long job is settled first, because a crash of its
// successor would repeat it.
func Overlaps(cost, distance time.Duration) bool {
	return cost >= prefetchLead && cost <= overlapRatio*distance
}

// distanceLead is the time that a job may take from the broker to a slot. Each call waits for the one before it.
func (l Limits) distanceLead(distance time.Duration) time.Duration {
	lead := min(2*distance, maxDistanceLead)
	if l.Tick > 0 {
		return min(lead, l.Tick/2)
	}
	return lead
}
