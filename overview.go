package consumer

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/wiring"
)

// QueueOverview holds the numbers of one queue that consumer stats prints. A nil number is unknown.
type QueueOverview struct {
	Process   string `json:"process"`
	Transport string `json:"transport"`
	Queue     string `json:"queue"`
	Ready     *int64 `json:"ready"`
	// Includes Retrying.
	Delayed *int64 `json:"delayed"`
	// Delayed jobs that wait after a failed attempt. Nil without tracking.
	Retrying *int64 `json:"retrying"`
	// Handlers that run on live hosts. Nil if no host tells.
	Running *int64 `json:"running"`
	// Held by a worker: running, prefetched or waiting for a limit.
	InFlight      *int64   `json:"in_flight"`
	Dead          *int64   `json:"dead"`
	OldestSeconds *float64 `json:"oldest_seconds"`
	Lag           *int64   `json:"lag"`
	// Why no worker can receive some of the ready jobs, if the broker is the cause.
	Blocked string `json:"blocked,omitempty"`
	// The ready and in-flight jobs that a limit or circuit breaker holds back. Nil if the process has neither, or if it is unknown.
	Waiting *core.Waiting `json:"waiting,omitempty"`
	// Nil unless the process has ordering: key or fair_by on PostgreSQL or Redis, or a strict order on Kafka.
	Keys *core.KeyStats `json:"keys,omitempty"`
	// Whose jobs the rates and times cover: "fleet" or "host". Empty if no host reports them.
	Scope string `json:"scope,omitempty"`
	// Failed attempts per second.
	FailureRate *float64 `json:"failure_rate"`
	// Mean time from due to start.
	WaitSeconds *float64 `json:"wait_seconds"`
	// Mean run time of the handler.
	RunSeconds *float64 `json:"run_seconds"`
	// The part of Rate that is dead jobs.
	DeadRate *float64 `json:"dead_rate"`
	// Completed, discarded and dead jobs per second.
	Rate   *float64 `json:"rate"`
	Paused *bool    `json:"paused"`

	// Time since the jobs were counted.
	SampleAgeSeconds *float64 `json:"sample_age_seconds"`

	Err     error `json:"-"` // why the broker query failed
	Missing bool  `json:"-"` // there is no such queue
}

func queueOverviewOf(in observe.ProcessStats) QueueOverview {
	return QueueOverview{
		Process: in.Process, Transport: in.Transport, Queue: in.Queue, Ready: in.Ready, Delayed: in.Delayed, Retrying: in.Retrying,
		Running: in.Running, InFlight: in.InFlight, Dead: in.Dead, OldestSeconds: in.OldestSeconds, Lag: in.Lag, Blocked: in.Blocked,
		Waiting: in.Waiting, Keys: in.Keys, Scope: in.Scope, FailureRate: in.FailureRate, WaitSeconds: in.WaitSeconds,
		RunSeconds: in.RunSeconds, DeadRate: in.DeadRate, Rate: in.Rate, Paused: in.Paused, SampleAgeSeconds: in.SampleAgeSeconds,
		Err: in.Err, Missing: in.Missing,
	}
}

// Overview returns the sizes, current rates and mean times of queues, by default of the config
// file's processes that are enabled or that a host runs. Rates cover all workers that share the state store.
// If a broker fails, the error comes with the result, whose Err fields say which queues it affects.
func (c *Client) Overview(ctx context.Context, queues ...string) ([]QueueOverview, error) {
	return onService(withoutTx(c), func(service *wiring.Service) ([]QueueOverview, error) {
		all, err := observe.Overview(ctx, service.ForObserve(), queues)
		return convertAll(all, queueOverviewOf), err
	})
}

// Stats returns the size of a queue. Numbers that the broker does not report are nil. Use it where you
// poll often and need no rates or times, and otherwise [Client.Overview].
func (c *Client) Stats(ctx context.Context, queue string) (core.QueueStats, error) {
	return onService(withoutTx(c), func(service *wiring.Service) (core.QueueStats, error) {
		return observe.Stats(ctx, service.Queues, queue)
	})
}
