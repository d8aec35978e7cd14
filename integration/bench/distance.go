package main

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// distanceWarmUp counts from the first job, and is not measured.
const distanceWarmUp = time.Second

// busySlots measures the share of time for which the slots work on a backlog, with the broker and the store t.Distance away.
func busySlots(ctx context.Context, env environment, t trial, c contender) (values, error) {
	toBroker, addr, err := startRelay(ctx, env.addr, t.Distance)
	if err != nil {
		return nil, err
	}
	defer toBroker.close()
	if os.Getenv(storeVariable) != "" {
		toStore, store, err := startRelay(ctx, os.Getenv(storeVariable), t.Distance)
		if err != nil {
			return nil, err
		}
		defer toStore.close()
		if err := os.Setenv(storeVariable, store); err != nil {
			return nil, err
		}
	}
	ended := make(chan struct{})
	window := sync.OnceValue(func() time.Time {
		// The jobs that run at the end of the window report when they return.
		time.AfterFunc(distanceWarmUp+t.Over+2*(t.Sleep+t.Jitter), func() { close(ended) })
		return time.Now().Add(distanceWarmUp)
	})
	var busy atomic.Int64
	count := newCounter(t)
	stop, err := c.start(ctx, addr, t, func(ctx context.Context, p orderPaid) error {
		from := max(time.Since(window()), 0)
		err := count.handle(ctx, p)
		to := min(time.Since(window()), t.Over)
		busy.Add(int64(max(to-from, 0)))
		return err
	})
	if err != nil {
		return nil, err
	}
	err = await(ctx, ended, count.n.Load, t)
	v := values{
		"busy_percent":        100 * float64(busy.Load()) / float64(t.Over) / float64(t.Concurrency),
		"round_trips_per_job": float64(toBroker.requests.Load()) / float64(count.n.Load()),
	}
	return v, errors.Join(err, stop())
}
