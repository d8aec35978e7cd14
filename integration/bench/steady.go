package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"golang.org/x/sync/errgroup"
)

// steadyWarmUp is not measured. It lets the connections open and the consumer join its group.
const steadyWarmUp = 2 * time.Second

// steady publishes t.Rate jobs a second to a running worker, one at a time and at random moments. It measures the CPU time
// of publisher, worker and servers together, and the time from the call of publish to the handler's start.
func steady(ctx context.Context, env environment, t trial, c contender) (values, error) {
	untimed := int(steadyWarmUp.Seconds()) * t.Rate
	timed := int(t.Over.Seconds() * float64(t.Rate))
	t.Jobs = untimed + timed
	count := newCounter(t)
	waits := newDurations(timed)
	stop, err := c.start(ctx, env.addr, t, func(ctx context.Context, p orderPaid) error {
		if p.OrderID >= untimed {
			waits.add(time.Since(time.Unix(0, p.At)))
		}
		return count.handle(ctx, p)
	})
	if err != nil {
		return nil, err
	}
	put, err := c.publisher(ctx, env.addr)
	if err == nil {
		err = publishSteadily(put, orders(0, untimed), t.Rate)
	}
	for err == nil && count.n.Load() < int64(untimed) {
		err = sleep(ctx, 10*time.Millisecond)
	}
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	own, servers, err := cpuDuring(ctx, env.probe, func() error {
		err := publishSteadily(put, orders(untimed, t.Jobs), t.Rate)
		if err != nil {
			return err
		}
		return await(ctx, count.all, count.n.Load, t)
	})
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	v := waits.values()
	v["own_cpu_us_per_job"] = float64(own.Microseconds()) / float64(timed)
	v["cpu_us_per_job"] = float64((own + servers).Microseconds()) / float64(timed)
	return v, errors.Join(stop(), count.exact(), nothingLeft(ctx, env.probe, c))
}

// publishSteadily gives each job a goroutine, as a web server would. The moments are the same in every trial.
func publishSteadily(put publish, jobs []orderPaid, rate int) error {
	const mostCallers, mostBehind = 32, 2 * time.Second
	var callers errgroup.Group
	callers.SetLimit(mostCallers)
	random := rand.New(rand.NewPCG(1, 1))
	due := time.Now()
	for _, job := range jobs {
		due = due.Add(time.Duration(random.ExpFloat64() * float64(time.Second) / float64(rate)))
		time.Sleep(time.Until(due))
		callers.Go(func() error {
			job.At = time.Now().UnixNano()
			return put([]orderPaid{job})
		})
	}
	err := callers.Wait()
	if err == nil && time.Since(due) > mostBehind {
		return fmt.Errorf("the publisher cannot keep up with %d jobs a second", rate)
	}
	return err
}

// cpuDuring returns the CPU time of this process, and that of the broker and of a separate store.
func cpuDuring(ctx context.Context, broker probe, work func() error) (own, servers time.Duration, err error) {
	probes := []probe{broker}
	if os.Getenv(storeVariable) != "" {
		store, err := probeRedis(ctx, os.Getenv(storeVariable))
		if err != nil {
			return 0, 0, err
		}
		defer func() { _ = store.close() }() // It has only read.
		probes = append(probes, store)
	}
	serversBefore, err := cpuOf(ctx, probes)
	if err != nil {
		return 0, 0, err
	}
	ownBefore := ownCPU()
	err = work()
	if err != nil {
		return 0, 0, err
	}
	own = ownCPU() - ownBefore
	servers, err = cpuOf(ctx, probes)
	return own, servers - serversBefore, err
}

func cpuOf(ctx context.Context, probes []probe) (total time.Duration, err error) {
	for _, p := range probes {
		used, err := p.usage(ctx)
		if err != nil {
			return 0, err
		}
		total += used.cpu
	}
	return total, nil
}
