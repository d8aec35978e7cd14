package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/tracking"
)

// Contenders of the bulk actions family, named after the state of the jobs that they retry.
const (
	retryFailed = "retrying jobs"
	retryDead   = "dead jobs"
)

// bulkActionsFamily measures a bulk retry of tracked jobs on Redis.
func bulkActionsFamily() family {
	const small, large, rate, memory = "retry 10k", "retry 100k", "jobs_per_s", "peak_rss_mib"
	both := []string{retryFailed, retryDead}
	return family{
		name: "bulkactions", start: startRedis, probe: probeRedis, limit: retryFailed,
		contenders: []contender{
			{name: retryFailed, about: "Client.RetryJobs of jobs that wait for a retry"},
			{name: retryDead, about: "Client.RetryJobs of dead letters"},
		},
		rows: []row{
			{trial{Row: small, Kind: "bulk retry", Jobs: 10_000, Concurrency: 64}, both},
			{trial{Row: large, Kind: "bulk retry", Jobs: 100_000, Concurrency: 64}, both},
		},
		summary: []headline{{label: "retry 100,000 jobs, jobs/s", row: large, value: rate}, {label: "peak memory, MiB", row: large, value: memory}},
	}
}

func failedState(c contender) tracking.State {
	if c.name == retryDead {
		return tracking.StateDead
	}
	return tracking.StateFailed
}

// loadFailed publishes tracked jobs and lets each fail once.
func loadFailed(ctx context.Context, addr string, t trial, c contender) error {
	if err := loadReady(ctx, addr, t, workerWith(c.name, c.about, withTracking)); err != nil {
		return err
	}
	driver, err := redisDriver(addr)
	if err != nil {
		return err
	}
	option, free := withTracking(addr)
	host := consumer.NewWorker(driver, queue, option, consumer.WithLogger(slog.New(slog.DiscardHandler)),
		consumer.WithQueue(queue, consumer.QueueConfig{Concurrency: t.Concurrency}))
	failure := consumer.RetryAfter(time.Hour, errors.New("upstream is down"))
	if c.name == retryDead {
		failure = consumer.Fail(errors.New("order is invalid"))
	}
	consumer.Handle(host, jobType, func(context.Context, orderPaid) error { return failure })
	stop := background(ctx, host.Run, func() error { return errors.Join(free(), driver.Close(ctx)) })
	for counts := map[tracking.State]int64(nil); err == nil && counts[failedState(c)] < int64(t.Jobs); time.Sleep(50 * time.Millisecond) {
		counts, err = host.Client().Counts(ctx, queue, "")
	}
	return errors.Join(err, stop())
}

// bulkRetry retries all jobs in one action.
func bulkRetry(ctx context.Context, env environment, t trial, c contender) (v values, err error) {
	driver, err := redisDriver(env.addr)
	if err != nil {
		return nil, err
	}
	option, free := withTracking(env.addr)
	client := consumer.NewClient(driver, option, consumer.WithLogger(slog.New(slog.NewJSONHandler(io.Discard, nil))))
	defer func() {
		client.Close()
		err = errors.Join(err, free(), driver.Close(ctx))
	}()
	begin := time.Now()
	report, err := client.RetryJobs(ctx, tracking.Selection{State: failedState(c)}, tracking.ActionOptions{})
	if err != nil {
		return nil, err
	}
	v = values{"jobs_per_s": float64(t.Jobs) / time.Since(begin).Seconds(), "peak_rss_mib": peakRSS()}
	stats, err := client.Stats(ctx, queue)
	if err == nil && (report.Done != t.Jobs || *stats.Ready != int64(t.Jobs) || *stats.Delayed+*stats.Dead != 0) {
		err = fmt.Errorf("%d of %d jobs were retried: %d are ready, %d delayed and %d dead", report.Done, t.Jobs, *stats.Ready, *stats.Delayed, *stats.Dead)
	}
	return v, err
}
