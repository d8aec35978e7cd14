package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
)

// keyedQueue is a way to bind the queue, on one kind of broker.
type keyedQueue struct {
	open     openDriver
	ordering core.Ordering
	retries  core.RetryOrder
	fairBy   string
}

func (q keyedQueue) binding(concurrency int) core.Binding {
	return core.Binding{Process: "bench", Queue: queue, Concurrency: concurrency, Ordering: q.ordering, RetryOrder: q.retries, FairBy: q.fairBy}
}

// contender publishes each job with its payload's Key as its ordering key and tenant.
func (q keyedQueue) contender(name, about string, held func(context.Context, probe) (int64, error)) contender {
	return contender{
		name: name, about: about, held: held, publisher: q.publisher, feeder: q.publisher,
		consume: func(ctx context.Context, addr string, w worker) (func() error, error) {
			return startEngine(ctx, addr, w, "keys", q.open, q.binding(w.concurrency))
		},
	}
}

func (q keyedQueue) publisher(ctx context.Context, addr string) (publish, error) {
	driver, err := q.open(addr)
	if err != nil {
		return nil, err
	}
	port, err := driver.OpenPublisher(ctx, q.binding(0))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = driver.Close(context.Background()) }) // Closing has no error to report.
	publisher := core.NewPublisher(port, core.PublisherConfig{})
	return func(batch []orderPaid) error {
		jobs := make([]core.Outgoing, len(batch))
		for i, payload := range batch {
			job, err := core.NewJob(jobType, payload)
			if err != nil {
				return err
			}
			key := "tenant-" + strconv.Itoa(payload.Key)
			err = errors.Join(job.Meta.Set("partitionKey", key), job.Meta.Set("tenantId", key))
			if err != nil {
				return err
			}
			jobs[i].Job = job
		}
		return errors.Join(publisher.PublishBatch(ctx, jobs)...)
	}, nil
}

// loadKeyed ends the connections of its publishers before the trial.
func loadKeyed(load func(context.Context, string, trial, contender) error) func(context.Context, string, trial, contender) error {
	return func(ctx context.Context, addr string, t trial, c contender) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return load(ctx, addr, t, c)
	}
}

// firstJobs takes the broker's CPU time for the first jobs of a backlog.
func firstJobs(ctx context.Context, env environment, t trial, c contender) (values, error) {
	t.Jobs = min(t.Jobs/2, 50_000)
	count := newCounter(t)
	before, err := read(ctx, env.probe)
	if err != nil {
		return nil, err
	}
	stop, err := c.start(ctx, env.addr, t, count.handle)
	if err != nil {
		return nil, err
	}
	err = await(ctx, count.all, count.n.Load, t)
	after, readErr := read(ctx, env.probe)
	cpu := after.broker.cpu - before.broker.cpu
	return values{"broker_cpu_us_per_job": float64(cpu.Microseconds()) / float64(t.Jobs)}, errors.Join(err, readErr, stop())
}

// behindFlood takes the time until a job of another tenant starts, while the flood is being worked off.
func behindFlood(ctx context.Context, env environment, t trial, c contender) (values, error) {
	const samples = 21
	put, err := c.publisher(ctx, env.addr)
	if err != nil {
		return nil, err
	}
	started := make(chan time.Time, 1)
	var flooded atomic.Int64
	stop, err := c.start(ctx, env.addr, t, func(ctx context.Context, p orderPaid) error {
		if p.OrderID < 0 {
			started <- time.Now()
			return nil
		}
		flooded.Add(1)
		return sleep(ctx, t.Sleep+time.Duration(p.OrderID*617%1000)*t.Sleep/1000)
	})
	if err != nil {
		return nil, err
	}
	var waits []float64
	err = sleep(ctx, 2*t.Sleep)
	for n := 1; n <= samples && err == nil; n++ {
		published := time.Now()
		err = put([]orderPaid{{OrderID: -n, Key: -1}})
		select {
		case at := <-started:
			waits = append(waits, ms(at.Sub(published)))
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err == nil && flooded.Load() >= int64(t.Jobs) {
		err = fmt.Errorf("the flood of %d jobs has ended too early", t.Jobs)
	}
	return values{"p50_ms": median(waits)}, errors.Join(err, stop())
}

// roundTrips counts those of a whole drain, through a relay.
func roundTrips(ctx context.Context, env environment, t trial, c contender) (values, error) {
	relay, addr, err := startRelay(ctx, env.addr, 0)
	if err != nil {
		return nil, err
	}
	defer relay.close()
	env.addr = addr
	v, err := drain(ctx, env, t, c)
	if err != nil {
		return nil, err
	}
	v["round_trips_per_job"] = float64(relay.requests.Load()) / float64(t.Jobs)
	return v, nil
}
