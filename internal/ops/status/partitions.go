package status

import (
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// idlePatience replaces backlog_warning while hosts lack a partition. It is longer than a few heartbeats.
const idlePatience = 10 * time.Second

// spread describes how the live hosts share a queue whose partitions each have one reader.
type spread struct {
	partitions int
	workers    int            // the replicas on all hosts
	idleHosts  []outcome.Host // They run no job, although another host does.
	hasWaiting bool           // Ready alone may include the jobs that other hosts run.
	// hasFullHost means that a host runs as many jobs as its slots or its partitions allow.
	hasFullHost bool
}

// spreadOf returns the zero value for a queue without partitions.
func (q queue) spreadOf() (s spread) {
	partitions := observe.PartitionsOf(q.ProcessStats)
	if partitions == 0 || orZero(q.Running) == 0 {
		return s
	}
	s.partitions = partitions
	s.hasWaiting = orZero(q.Lag) > *q.Running
	s.hasFullHost = q.config.Ordering == core.OrderingPartition && *q.Running >= int64(partitions)
	overview, _ := q.facts.hosts()
	for _, h := range overview.Hosts {
		p, runs := liveProcess(h, q.Process)
		if !runs || p.State != string(supervision.StateRunning) {
			continue
		}
		s.workers += p.Replicas
		if p.Busy == 0 {
			s.idleHosts = append(s.idleHosts, hostOf(h))
		}
		// Each replica has its own partitions and slots.
		fillsReplica := p.Busy > 0 && p.Busy*p.Replicas >= p.Slots
		s.hasFullHost = s.hasFullHost || fillsReplica
	}
	return s
}

// lacksPartitions reports whether more partitions would put more workers to use.
func (s spread) lacksPartitions() bool {
	return s.workers > s.partitions && s.hasFullHost && s.hasWaiting
}

// explain adds the idle hosts to a backlog, which more hosts would not shorten.
func (s spread) explain(problem *Problem) {
	if len(s.idleHosts) > 0 {
		problem.add("; no job is running on " + hostNames(s.idleHosts))
		problem.Remedy = "the jobs wait in the partitions of other hosts: raise the concurrency, or spread the jobs over more keys"
	}
	if s.workers > s.partitions {
		problem.add(fmt.Sprintf("; its %d workers share %s, and each partition has one reader", s.workers, count(int64(s.partitions), "partition", "partitions")))
		problem.Remedy = fmt.Sprintf("raise the concurrency for the jobs that wait now, and give the topic at least %d partitions for new ones", s.workers)
		problem.Command = command("doctor")
	}
}
