package main

import (
	"context"
	"sync/atomic"
	"time"
)

// contender is one way to do the work.
type contender struct {
	name  string
	about string
	// consume starts working on the queue and returns at once; stop ends it and
	// waits. nil: it does not consume.
	consume func(ctx context.Context, addr string, w worker) (stop func() error, err error)
	// publisher connects and returns what stores one batch of payloads, confirmed;
	// enqueue measures it. nil: it is not measured.
	publisher connectPublisher
	// feeder is the producer where only consuming is measured.
	feeder connectPublisher
	// held counts the jobs that the broker holds, waiting or unacknowledged. It asks
	// through the probe, so that its commands are not counted as the contender's.
	held func(ctx context.Context, p probe) (int64, error)
	// published counts the stored jobs of a contender whose held also waits for their records. It may be nil.
	published func(context.Context, probe) (int64, error)
	// lacks says, by row, why a row is not measured.
	lacks map[string]string
}

// publish stores one batch. Only those of a featureSet and of the README's families may be called concurrently.
type publish = func(batch []orderPaid) error

type connectPublisher = func(ctx context.Context, addr string) (publish, error)

// worker is what a contender runs.
type worker struct {
	storeLatency time.Duration
	// storeCalls counts the round trips to a feature's store, if it is set.
	storeCalls  *atomic.Int64
	concurrency int
	// queues replaces the one queue of river or asynq.
	queues []string
	// jobs is the total number of jobs.
	jobs int
	// retryDelay is the wait before a failed job is tried again.
	retryDelay time.Duration
	handle     func(ctx context.Context, p orderPaid) error
}

// forEachQueue gives the worker's queues the same setting.
func forEachQueue[T any](w worker, usual string, setting T) map[string]T {
	if w.queues == nil {
		return map[string]T{usual: setting}
	}
	settings := map[string]T{}
	for _, name := range w.queues {
		settings[name] = setting
	}
	return settings
}
