package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// enqueue publishes from t.Callers goroutines, or one, in batches of t.Batch. Each waits for a
// confirmation before its next batch.
func enqueue(ctx context.Context, env environment, t trial, c contender) (values, error) {
	publish, err := c.publisher(ctx, env.addr)
	if err != nil {
		return nil, err
	}
	// The first publish opens the connection.
	if err := publish([]orderPaid{{OrderID: -1}}); err != nil {
		return nil, err
	}
	beginCPU, begin := ownCPU(), time.Now()
	callers := max(t.Callers, 1)
	errs := make([]error, callers)
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() {
			for n := i * t.Batch; n < t.Jobs && errs[i] == nil; n += callers * t.Batch {
				errs[i] = publish(withKeys(orders(n, min(n+t.Batch, t.Jobs)), t.Keys))
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	took, cpu := time.Since(begin), ownCPU()-beginCPU
	held := c.held
	if c.published != nil {
		held = c.published
	}
	stored, err := held(ctx, env.probe)
	if err == nil && stored != int64(t.Jobs)+1 {
		err = fmt.Errorf("%d jobs were published and %d stored", t.Jobs+1, stored)
	}
	return values{
		"jobs_per_s":         float64(t.Jobs) / took.Seconds(),
		"own_cpu_us_per_job": float64(cpu.Microseconds()) / float64(t.Jobs),
	}, err
}
