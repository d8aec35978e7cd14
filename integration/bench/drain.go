package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// loadReady fills the queue from a few goroutines, each with a connection.
func loadReady(ctx context.Context, addr string, t trial, c contender) error {
	const producers = 8
	chunk, padding := min(1000, 1<<20/(t.Padding+1)+1), strings.Repeat("x", t.Padding)
	var next atomic.Int64
	return fanOut(producers, func() error {
		put, err := c.feeder(ctx, addr)
		for err == nil {
			end := int(next.Add(int64(chunk)))
			if end-chunk >= t.Jobs {
				break
			}
			batch := withKeys(orders(end-chunk, min(end, t.Jobs)), t.Keys)
			for i := range batch {
				batch[i].Padding = padding
			}
			err = put(batch)
		}
		return err
	})
}

// fanOut runs f in n goroutines and waits for them.
func fanOut(n int, f func() error) error {
	var all sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		all.Go(func() { errs[i] = f() })
	}
	all.Wait()
	return errors.Join(errs...)
}

// counter is a handler that counts, and closes all at the last job.
type counter struct {
	jobs   int64
	sleep  time.Duration
	jitter time.Duration
	n      atomic.Int64
	all    chan struct{}
}

func newCounter(t trial) *counter {
	return &counter{jobs: int64(t.Jobs), sleep: t.Sleep, jitter: t.Jitter, all: make(chan struct{})}
}

func (c *counter) handle(_ context.Context, p orderPaid) error {
	// The jitter is uniform, and the same for a job in every trial.
	if d := c.sleep + c.jitter*time.Duration(p.OrderID*617%1000)/1000; d > 0 {
		time.Sleep(d)
	}
	if c.n.Add(1) == c.jobs {
		close(c.all)
	}
	return nil
}

// exact says whether every job ran once: nothing breaks here, so a duplicate is a
// fault.
func (c *counter) exact() error {
	if n := c.n.Load(); n != c.jobs {
		return fmt.Errorf("%d jobs were loaded and %d handled", c.jobs, n)
	}
	return nil
}

// drain takes the time from the consumer's start until the last job is handled
// and the broker holds none; where it cannot tell, until the consumer has stopped, which
// requeues the unacknowledged jobs.
func drain(ctx context.Context, env environment, t trial, c contender) (values, error) {
	count := newCounter(t)
	before, err := read(ctx, env.probe)
	if err != nil {
		return nil, err
	}
	stop, err := c.start(ctx, env.addr, t, count.handle)
	if err != nil {
		return nil, err
	}
	stop = sync.OnceValue(stop)
	if err := await(ctx, count.all, count.n.Load, t); err != nil {
		return nil, err
	}
	if env.waitingOnly {
		err = stop()
	} else {
		err = awaitEmpty(ctx, env.probe, c)
	}
	if err != nil {
		return nil, err
	}
	after, err := read(ctx, env.probe)
	if err := errors.Join(err, stop(), count.exact(), nothingLeft(ctx, env.probe, c)); err != nil {
		return nil, err
	}
	perJob := func(d time.Duration) float64 { return float64(d.Microseconds()) / float64(t.Jobs) }
	v := values{
		"jobs_per_s":            float64(t.Jobs) / after.at.Sub(before.at).Seconds(),
		"own_cpu_us_per_job":    perJob(after.ownCPU - before.ownCPU),
		"broker_cpu_us_per_job": perJob(after.broker.cpu - before.broker.cpu),
		"peak_rss_mib":          peakRSS(),
	}
	if n, counted := commandsBetween(before, after); counted {
		v["commands_per_job"] = n / float64(t.Jobs)
	}
	return v, nil
}

// nothingLeft says whether the consumer, which has stopped, left a job behind.
func nothingLeft(ctx context.Context, p probe, c contender) error {
	// givenBack is the time that the broker may take to notice that the consumer has stopped.
	const givenBack = 100 * time.Millisecond
	if err := sleep(ctx, givenBack); err != nil {
		return err
	}
	n, err := c.held(ctx, p)
	if err == nil && n != 0 {
		err = fmt.Errorf("%d handled jobs were not acknowledged", n)
	}
	return err
}
