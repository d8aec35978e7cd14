package observe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// UnservedQueue has due jobs, but no process in this config and no live worker.
type UnservedQueue struct {
	Transport string
	brokerops.UnservedQueue
}

// String describes the queue in a sentence. It is safe to print.
func (q UnservedQueue) String() string {
	jobs := fmt.Sprintf("%d jobs wait", q.Jobs)
	if q.Jobs == 1 {
		jobs = "1 job waits"
	}
	if q.Group != "" {
		return fmt.Sprintf("%s in queue %q of transport %s for the group %q, which no process has", jobs, q.Queue, q.Transport, q.Group)
	}
	return fmt.Sprintf("%s in queue %q of transport %s, which no process has", jobs, q.Queue, q.Transport)
}

// Remedy says what to do about the queue.
func (q UnservedQueue) Remedy() string {
	if q.Group != "" {
		return "give producers and renamed processes the group of the workers; to run these jobs, move them from a disabled process that has this queue, this group and kafka.topic_pattern: _"
	}
	return "add a process with this queue to the config, then run it, or move or empty its jobs; if a producer has mistyped the name, correct it"
}

// UnservedQueues looks at the transports of the enabled processes. A call does little work, and on a Redis with
// many keys the next call continues the search. It passes over servers that cannot be searched. Errors of
// the others come with the result.
func UnservedQueues(ctx context.Context, deps *Deps) (found []UnservedQueue, err error) {
	for _, process := range OnePerTransport(deps.Config().Processes) {
		queues, _, searchErr := SearchTransport(ctx, deps, process, 0)
		found = append(found, queues...)
		if searchErr != nil && !errors.Is(searchErr, errors.ErrUnsupported) {
			err = errors.Join(err, fmt.Errorf("transport %s: %w", process.Transport, searchErr))
		}
	}
	return found, err
}

// OnePerTransport returns the first enabled process of each transport.
func OnePerTransport(all []*config.Process) (first []*config.Process) {
	seen := map[string]bool{}
	for _, process := range all {
		if process.Enabled && !seen[process.Transport] {
			seen[process.Transport] = true
			first = append(first, process)
		}
	}
	return first
}

// ErrNoQueueSearch is errors.ErrUnsupported for a broker on which no queue can be told from another application's.
var ErrNoQueueSearch = host.Errorf(errors.ErrUnsupported, "the transport cannot list its queues")

// SearchTransport returns the unserved queues on the transport of a process. It continues an unfinished search
// for as long as patience allows. searching means that there may be more.
func SearchTransport(ctx context.Context, deps *Deps, process *config.Process, patience time.Duration) (found []UnservedQueue, searching bool, err error) {
	_, finder, err := host.DriverAs[brokerops.QueueFinder](deps.Connections, process.Name, "a search for queues")
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrEmbedded) {
		return nil, false, ErrNoQueueSearch
	}
	if err != nil {
		return nil, false, err
	}
	var known []core.Binding
	served := map[string]bool{}
	for _, other := range deps.Config().Processes {
		switch {
		case other.Transport == process.Transport:
			known = append(known, deps.Binding(other))
		case other.Family == process.Family:
			// Two transports may lead to one server.
			served[other.Queue] = true
		}
	}
	deadline := time.Now().Add(patience)
	queues, searching, err := finder.UnservedQueues(ctx, known)
	for searching && time.Now().Before(deadline) {
		queues, searching, err = finder.UnservedQueues(ctx, known)
	}
	if len(queues) == 0 {
		return nil, searching, err
	}
	// The broker does not know a worker that is starting or reconnecting.
	workers, _ := deps.Fleet.ReadWorkers(ctx)
	for _, worker := range workers {
		local := deps.Config().Process(worker.Process)
		isOnAnotherBroker := local != nil && local.Transport == worker.Transport && local.Family != process.Family
		if !isOnAnotherBroker {
			served[worker.Queue] = true
		}
	}
	for _, queue := range queues {
		if queue.Group != "" || !served[queue.Queue] {
			found = append(found, UnservedQueue{Transport: process.Transport, UnservedQueue: queue})
		}
	}
	return found, searching, err
}
