package reconcile

import (
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
)

// This file judges a queue by its counts. They are not read at one instant and some are seconds old, so only two
// scans together prove that a job is gone. A backlog proves nothing. Neither does a pause, since a paused queue keeps its jobs.

// shortBacklog is the most ready jobs for which headDue guesses, if the queue does not deliver its jobs in order.
const shortBacklog = 1000

// roster has the workers of all processes.
type roster struct {
	workers []fleet.Worker
	seesAll bool
	// currentID is the AddressID of the surveyed process in this host's config.
	currentID string
}

// workers sums up the workers that may hold the jobs of a queue.
type workers struct {
	isPrevious    bool // the queue is at a previous address
	seesAll       bool // the other fields cover all hosts, and not only this one
	fetching      bool
	held, running int64
}

func (r roster) at(reconciler *Reconciler, queue *config.Process, isPrevious bool) workers {
	w := workers{seesAll: r.seesAll, isPrevious: isPrevious}
	id := reconciler.Queues.AddressID(queue)
	for _, other := range r.workers {
		isNamesake := other.Process == queue.Name
		hasSameNames := other.Transport == queue.Transport && other.Queue == queue.Queue
		isElsewhere := other.AddressID != "" && other.AddressID != id
		isOtherSubscriber := isElsewhere && !isNamesake && queue.Traits.BacklogPerProcess
		hasMovedOn := isPrevious && other.AddressID == r.currentID
		isRelated := isNamesake || hasSameNames || other.AddressID == id
		if !isRelated || isOtherSubscriber || hasMovedOn {
			continue
		}
		isHere := hasSameNames || other.AddressID == id
		w.fetching = w.fetching || (other.Fetching && isHere)
		w.held += int64(other.Held)
		w.running += int64(other.Running)
	}
	return w
}

// headDue returns when the oldest ready job became due, now if there is none, or the zero time if that is unknown.
func (r *Reconciler) headDue(queue *config.Process, stats core.QueueStats, w workers, now time.Time) time.Time {
	switch {
	case isEmpty(stats, w):
		return now
	case !w.fetching:
		return time.Time{}
	case stats.OldestSeconds != nil:
		return now.Add(-time.Duration(*stats.OldestSeconds * float64(time.Second)))
	}
	// A job that has started may have overtaken others. That guess is made only where an error costs little.
	isOneLine := queue.Priority != core.PriorityLevels && stats.Keys == nil && stats.Lag == nil
	isShort := stats.Ready != nil && *stats.Ready <= shortBacklog
	if w.isPrevious || (!isOneLine && !isShort) {
		return time.Time{}
	}
	return r.starts.lastDue(queue.Name)
}

// hasBacklog reports whether a queue has ready jobs that no worker has fetched.
func hasBacklog(queue *config.Process, stats core.QueueStats, w workers) bool {
	unfetched := valueOf(stats.Ready)
	if queue.Traits.ReadyIncludesInFlight && stats.InFlight == nil {
		unfetched -= w.held
	}
	return unfetched > 0
}

// isEmpty reports whether no job is ready. A job that is due stays among the delayed ones until a
// worker moves it, so delayed jobs may be due unless a worker is fetching.
func isEmpty(stats core.QueueStats, w workers) bool {
	if stats.Ready == nil || *stats.Ready > 0 {
		return false
	}
	hasNoDelayed := stats.Delayed != nil && *stats.Delayed == 0
	return hasNoDelayed || w.fetching
}

// isIdle reports whether no worker holds a job of an empty queue. That takes either the reports of
// all hosts, or a broker that counts the jobs of all hosts.
func isIdle(stats core.QueueStats, w workers) bool {
	hasInFlight := stats.InFlight != nil && *stats.InFlight > 0
	if w.held > 0 || hasInFlight {
		return false
	}
	countsAllInFlight := stats.InFlight != nil && !stats.InFlightIsLocal
	countsAll := countsAllInFlight || stats.Lag != nil
	hasNoDelayed := stats.Delayed != nil && *stats.Delayed == 0
	return w.seesAll || (countsAll && hasNoDelayed)
}
