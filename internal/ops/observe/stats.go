package observe

import (
	"context"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

// ProcessStats are the numbers of one process. A nil number is unknown.
type ProcessStats struct {
	Process       string         `json:"process"`
	Transport     string         `json:"transport"`
	Queue         string         `json:"queue"`
	Ready         *int64         `json:"ready"`
	Delayed       *int64         `json:"delayed" doc:"Includes retrying."`
	Retrying      *int64         `json:"retrying" doc:"Delayed jobs that wait after a failed attempt. Null without tracking."`
	Running       *int64         `json:"running" doc:"Handlers that run on live hosts. Null if no host tells."`
	InFlight      *int64         `json:"in_flight" doc:"Held by a worker: running, prefetched or waiting for a limit."`
	Dead          *int64         `json:"dead"`
	OldestSeconds *float64       `json:"oldest_seconds"`
	Lag           *int64         `json:"lag"`
	Blocked       string         `json:"blocked,omitempty" doc:"Why no worker can receive some of the ready jobs, if the broker is the cause."`
	Waiting       *core.Waiting  `json:"waiting,omitempty" doc:"The ready and in-flight jobs that a limit or circuit breaker holds back. Absent if the process has neither, or if it is unknown."`
	Keys          *core.KeyStats `json:"keys,omitempty" doc:"Absent unless the process has ordering: key or fair_by on PostgreSQL or Redis, or a strict order on Kafka."`
	Scope         string         `json:"scope,omitempty" enum:"fleet,host" doc:"Whose jobs the rates and times cover. Absent if no host reports them."`
	Activity
	Rate   *float64 `json:"rate" doc:"Completed, discarded and dead jobs per second."`
	Paused *bool    `json:"paused"`

	SampleAgeSeconds *float64 `json:"sample_age_seconds" doc:"Time since the jobs were counted."`

	Err     error `json:"-"` // why the broker query failed
	Missing bool  `json:"-"` // there is no such queue

	partitions int
}

// PartitionsOf returns core.QueueStats.Partitions, which is no part of the statistics that users see.
func PartitionsOf(s ProcessStats) int { return s.partitions }

// Stats is Queues.Stats for an operator, to whom a missing count is not an error.
func Stats(ctx context.Context, queues *host.Queues, name string) (core.QueueStats, error) {
	return orUnknown(queues.Stats(ctx, name))
}

// orUnknown makes all numbers nil if the driver cannot count, or if the broker is embedded in
// another program.
func orUnknown(stats core.QueueStats, err error) (core.QueueStats, error) {
	if errors.Is(err, host.ErrNoCounts) || errors.Is(err, host.ErrEmbedded) {
		return core.QueueStats{}, nil
	}
	return stats, err
}

// Overview samples the named processes once, or all that are in use. Errors of brokers come with the result.
func Overview(ctx context.Context, deps *Deps, names []string) (all []ProcessStats, err error) {
	var picked []*config.Process
	for _, name := range names {
		process, err := deps.Process(name)
		if err != nil {
			return nil, err
		}
		picked = append(picked, process)
	}
	if len(names) == 0 {
		picked = ops.ProcessesInUse(ctx, deps.Config(), deps.Fleet)
	}
	if len(picked) == 0 && deps.Config().Path == "" {
		return nil, host.Errorf(host.ErrInvalid, "name a queue, because a client without a config file knows none")
	}
	all = NewObserver(deps, deps.Queues.FreshSamples(), picked).SampleWithRate(ctx)
	for _, stats := range all {
		if stats.Err != nil {
			err = errors.Join(err, fmt.Errorf("count the jobs of %s: %w", stats.Process, stats.Err))
		}
	}
	return all, err
}
