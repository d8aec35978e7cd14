// Package idle finds out when no broker or worker had a job of a process. A job that was due before
// such a time is gone, so a feature can stop waiting for it.
//
// A backlog is therefore no evidence, and neither is a pause, since a paused queue keeps its jobs.
package idle

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	// Interval is the least time between two looks at a queue. It exceeds that between heartbeats.
	Interval = 4 * time.Second
	// busyInterval applies while workers hold jobs, when the queue can only be empty and not idle.
	busyInterval = time.Minute
	// timeout bounds one call of Observe.
	timeout = 5 * time.Second
	// maxInspections bounds those at once. RabbitMQ and Kafka open a connection for each.
	maxInspections = 4
	// shortBacklog is the most ready jobs that a guess may take for gone.
	shortBacklog = 1000
)

// Evidence is what a host has seen of a process. A zero time means never.
type Evidence struct {
	// HasWorker means that a live host runs the process, even if it is paused or cannot reach its broker.
	HasWorker bool
	// IdleAt is a time at which neither the queue nor any worker had a job that was due. The counts
	// are not read at one instant and some are seconds old, so it is the earlier of two such times.
	IdleAt time.Time
	// EmptyAt is a time at which the queue had no job that was due, although workers may have had some.
	EmptyAt time.Time
	// PassedAt is for a queue that is not empty. Its ready jobs seem to have become due after this time. That
	// rests on the times in single jobs, so it is the earlier of two readings.
	PassedAt time.Time
}

// Observer collects evidence for one goroutine.
type Observer struct {
	// Starts stands in for the age of the oldest job where a broker reports none. It may be nil.
	Starts *Starts

	service         *host.Service
	queuesByProcess map[string]*queue
}

type queue struct {
	Evidence
	inspectedAt time.Time
	lastIdleAt  time.Time
	lastHeadDue time.Time
}

// NewObserver returns an observer for a host.
func NewObserver(s *host.Service) *Observer {
	return &Observer{service: s, queuesByProcess: map[string]*queue{}}
}

// Observe looks at the queues of processes, and returns the evidence since each was last left out.
// A broker or store that fails adds none.
func (o *Observer) Observe(ctx context.Context, processes []string) map[string]Evidence {
	if len(processes) == 0 {
		clear(o.queuesByProcess)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all, seesAll := fleet.ReadWorkers(ctx, o.service)
	queues := map[string]*queue{}
	for _, process := range processes {
		queues[process] = o.queuesByProcess[process]
		if queues[process] == nil {
			queues[process] = &queue{}
		}
	}
	o.queuesByProcess = queues

	var inspections sync.WaitGroup
	semaphore := make(chan struct{}, maxInspections)
	// A map has a random order, so a broker that hangs delays no other for long.
	for process, q := range queues {
		w := o.workersOf(process, all)
		w.seesAll = seesAll
		q.HasWorker = w.exist
		if (w.busy && time.Since(q.inspectedAt) < busyInterval) || time.Since(q.inspectedAt) < Interval {
			continue
		}
		semaphore <- struct{}{}
		inspections.Go(func() {
			defer func() { <-semaphore }()
			o.inspect(ctx, process, q, w)
		})
	}
	inspections.Wait()

	evidence := map[string]Evidence{}
	for process, q := range queues {
		evidence[process] = q.Evidence
	}
	return evidence
}

// workers describes those that consume the queue of a process.
type workers struct {
	seesAll  bool // the other fields cover all hosts, and not only this one
	exist    bool // one of them runs under the name of the process
	fetching bool
	busy     bool
	outdated bool // one of them is of a release that does not tell features when its retries are due
}

func (o *Observer) workersOf(name string, all []fleet.Worker) (w workers) {
	process := o.service.Config().Process(name)
	sameQueue := func(other fleet.Worker) bool {
		sharesQueue := process != nil && other.Transport == process.Transport && other.Queue == process.Queue
		return other.Process == name || sharesQueue
	}
	for _, other := range slices.DeleteFunc(slices.Clone(all), func(other fleet.Worker) bool { return !sameQueue(other) }) {
		w.exist = w.exist || other.Process == name
		w.fetching = w.fetching || other.Fetching
		w.busy = w.busy || other.Held > 0
		w.outdated = w.outdated || other.Outdated
	}
	return w
}

func (o *Observer) inspect(ctx context.Context, name string, q *queue, w workers) {
	if o.service.Config().Process(name) == nil {
		return
	}
	began := time.Now()
	stats, err := o.service.Inspect(ctx, name)
	q.inspectedAt = began
	if err != nil {
		return
	}
	if !isEmpty(stats, w) {
		due := o.headDue(name, stats, w, began)
		q.PassedAt = slices.MinFunc([]time.Time{due, q.lastHeadDue}, time.Time.Compare)
		q.lastHeadDue = due
		return
	}
	q.EmptyAt = began
	if isIdle(stats, w) {
		q.IdleAt = q.lastIdleAt
		q.lastIdleAt = began
	}
}

// headDue returns when the oldest ready job became due, or the zero time if that is unknown.
func (o *Observer) headDue(name string, stats core.QueueStats, w workers, now time.Time) time.Time {
	process := o.service.Config().Process(name)
	if process == nil || !w.fetching || w.outdated {
		return time.Time{}
	}
	if stats.OldestSeconds != nil {
		return now.Add(-time.Duration(*stats.OldestSeconds * float64(time.Second)))
	}
	// A job that has started may have overtaken others. That guess is made only where an error costs little.
	isOneLine := process.Priority != core.PriorityLevels && stats.Keys == nil && stats.Lag == nil
	isShort := stats.Ready != nil && *stats.Ready <= shortBacklog
	if o.Starts == nil || (!isOneLine && !isShort) {
		return time.Time{}
	}
	return o.Starts.lastDue(name)
}

// isEmpty reports whether no job is ready. A job that is due stays among the delayed ones until a
// worker moves it, so delayed jobs leave doubt unless one is fetching.
func isEmpty(stats core.QueueStats, w workers) bool {
	if stats.Ready == nil || *stats.Ready > 0 {
		return false
	}
	hasNoDelayed := stats.Delayed != nil && *stats.Delayed == 0
	return hasNoDelayed || (w.fetching && !w.outdated)
}

// isIdle reports whether no worker holds a job of an empty queue. That takes either the reports of
// all hosts, or a broker that counts the jobs of all hosts.
func isIdle(stats core.QueueStats, w workers) bool {
	hasInFlight := stats.InFlight != nil && *stats.InFlight > 0
	if w.busy || hasInFlight {
		return false
	}
	countsAllInFlight := stats.InFlight != nil && !stats.InFlightIsLocal
	countsAll := countsAllInFlight || stats.Lag != nil
	hasNoDelayed := stats.Delayed != nil && *stats.Delayed == 0
	return w.seesAll || (countsAll && hasNoDelayed)
}
