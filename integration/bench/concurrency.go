package main

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
)

// fullKeyLimit is the limit of the key that fullKey saturates.
const fullKeyLimit = 5

func limitedTo(limit int, by string) featureSet {
	return featureSet{queue: consumer.QueueConfig{ConcurrencyLimit: consumer.ConcurrencyLimit{Limit: limit, By: by}}}
}

// concurrencyFamily measures a concurrency limit, against the plain worker on one Redis.
func concurrencyFamily() family {
	const (
		oneKey, manyKeys, reached = "limit, one key", "limit, a key per job", "limit of 5"
		noop, distant, busy       = "drain noop c64", "drain noop c64, store +1ms", "50ms jobs on a full key"
		few, many, rate, memory   = "10k keys", "100k keys", "jobs_per_s", "peak_rss_mib"
	)
	drained := []string{plainWorker, oneKey, manyKeys}
	return family{
		name: "concurrency", start: startRedis, probe: probeRedis, limit: plainWorker,
		contenders: []contender{
			featureSet{}.contender(plainWorker, "consumer.Worker with metrics and logs"),
			limitedTo(1_000_000, "meta.tenantId").contender(oneKey, "with a concurrency limit by tenant that is never reached"),
			limitedTo(2, "meta.correlationKey").contender(manyKeys, "with a concurrency limit for which every job has its own key"),
			limitedTo(fullKeyLimit, "meta.tenantId").contender(reached, "with 5 jobs at once per tenant"),
		},
		rows: []row{
			{trial{Row: noop, Kind: "drain", Jobs: 50_000, Concurrency: 64}, drained},
			{trial{Row: distant, Kind: "drain", Jobs: 50_000, Concurrency: 64, StoreLatency: time.Millisecond}, drained},
			{trial{Row: busy, Kind: "full key", Jobs: 2000, Concurrency: 16, Sleep: 50 * time.Millisecond, Most: 3}, []string{reached}},
			{trial{Row: few, Kind: "drain", Jobs: 10_000, Concurrency: 64}, []string{manyKeys}},
			{trial{Row: many, Kind: "drain", Jobs: 100_000, Concurrency: 64}, []string{manyKeys}},
		},
	}
}

// fullKey drains the jobs of one tenant, and meanwhile publishes jobs of another at even intervals.
// A job's broker writes are its postponements and its acknowledgement.
func fullKey(ctx context.Context, env environment, t trial, c contender) (values, error) {
	const others = 100
	put, err := c.publisher(ctx, env.addr)
	if err != nil {
		return nil, err
	}
	driver, options, free, err := limitedTo(fullKeyLimit, "meta.tenantId").open(env.addr, worker{concurrency: t.Concurrency})
	if err != nil {
		return nil, err
	}
	count, waits, w := newCounter(t), newDurations(others), consumer.NewWorker(driver, queue, options...)
	var postponed atomic.Int64
	handlers.Of(w).Listeners = []core.Listener{func(ev *core.Event) {
		if ev.Kind == eventkind.Finished && ev.Reason == jobrun.ReasonPostponed {
			postponed.Add(1)
		}
	}}
	consumer.Handle(w, jobType, func(ctx context.Context, p orderPaid) error {
		if p.OrderID >= 0 {
			return count.handle(ctx, p)
		}
		waits.add(time.Since(time.Unix(0, p.At)))
		return nil
	})
	ideal, began := time.Duration(t.Jobs)*t.Sleep/fullKeyLimit, time.Now()
	stop := background(ctx, w.Run, free)
	for n := 0; n < others && err == nil; n++ {
		err = errors.Join(put([]orderPaid{{OrderID: -1 - n, At: time.Now().UnixNano()}}), sleep(ctx, ideal*9/10/others))
	}
	if err == nil {
		err = await(ctx, count.all, count.n.Load, t)
	}
	took := time.Since(began)
	if err == nil {
		err = await(ctx, waits.done, waits.count, t)
	}
	err = errors.Join(err, stop(), count.exact())
	if err != nil {
		return nil, err
	}
	slices.Sort(waits.all)
	return values{
		"time_over_ideal": took.Seconds() / ideal.Seconds(),
		"writes_per_job":  1 + float64(postponed.Load())/float64(t.Jobs),
		"p95_ms":          ms(waits.all[others*95/100-1]),
	}, nil
}
