package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/transport/redis"
)

// memory compares the peak resident memory of a relay process at two backlog sizes.
func (b *bench) memory(ctx context.Context) error {
	small, large := b.scaled(100_000), b.scaled(1_000_000)
	low, err := b.trial(ctx, b.openOutbox, small, b.relayPeak)
	if err != nil {
		return err
	}
	high, err := b.trial(ctx, b.openOutbox, large, b.relayPeak)
	if err == nil {
		fmt.Printf("relay peak RSS: %.1f MiB for %d rows, %.1f MiB for %d rows, ratio %.2f\n", low, small, high, large, high/low)
	}
	return err
}

func (b *bench) relayPeak(ctx context.Context, t *trial) (mib float64, err error) {
	job, err := core.NewJob(sample.Kind(), sample)
	if err != nil {
		return 0, err
	}
	const fill = "INSERT INTO consumer_outbox (process, job) SELECT 'unread', $1 FROM generate_series(1, $2)"
	if _, err := t.pool.Exec(ctx, fill, string(job.Append(nil)), t.jobs); err != nil {
		return 0, err
	}
	url, _, _ := strings.Cut(t.pool.Config().ConnString(), "&pool_")
	child := exec.CommandContext(ctx, "/proc/self/exe", "-relay", url, b.redisURL)
	child.Stderr = os.Stderr
	if err := child.Start(); err != nil {
		return 0, err
	}
	defer child.Wait()
	defer child.Process.Kill()
	err = poll(ctx, 500*time.Millisecond, func() (bool, error) {
		empty, queryErr := isEmpty(ctx, t.pool, "consumer_outbox")
		status, readErr := os.ReadFile(fmt.Sprintf("/proc/%d/status", child.Process.Pid))
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		var kib float64
		_, scanErr := fmt.Sscan(peak, &kib)
		mib = kib / 1024
		return empty, errors.Join(queryErr, readErr, scanErr)
	})
	return mib, err
}

// relayOnly runs a worker on a queue that stays empty.
func relayOnly(ctx context.Context, databaseURL, redisURL string) error {
	db, dbErr := postgres.Open(databaseURL)
	driver, err := redis.Open(redisURL, redis.Options{})
	err = errors.Join(dbErr, err)
	if err != nil {
		return err
	}
	worker := consumer.NewWorker(driver, "idle", consumer.WithOutbox(db), consumer.WithoutStores(), consumer.WithLogger(errorLogger()))
	consumer.Handle(worker, sample.Kind(), func(context.Context, order) error { return nil })
	return worker.Run(ctx)
}
