package main

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer"
)

// itemTime is the work for one item, so that 100,000 of them take ten seconds.
const itemTime = 100 * time.Microsecond

// saveEachItem measures one job that calls save after each of t.Jobs items. It counts all round trips
// to the state store during the job.
func saveEachItem(save func(context.Context, any) error) func(context.Context, environment, trial, contender) (values, error) {
	return func(ctx context.Context, env environment, t trial, c contender) (values, error) {
		put, err := c.feeder(ctx, env.addr)
		if err == nil {
			err = put(orders(0, 1))
		}
		if err != nil {
			return nil, err
		}
		var calls atomic.Int64
		var measured values
		ended := make(chan error, 1)
		handle := func(ctx context.Context, _ orderPaid) (err error) {
			measured, err = timeSaves(ctx, t.Jobs, save, &calls)
			ended <- err
			return nil
		}
		stop, err := c.consume(ctx, env.addr, worker{concurrency: 1, storeCalls: &calls, handle: handle})
		if err != nil {
			return nil, err
		}
		select {
		case err = <-ended:
			return measured, errors.Join(err, stop())
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), stop())
		}
	}
}

func timeSaves(ctx context.Context, items int, save func(context.Context, any) error, calls *atomic.Int64) (values, error) {
	begin, before := time.Now(), calls.Load()
	var saving time.Duration
	next, err := consumer.LoadCheckpoint[int](ctx)
	for ; next < items && err == nil; next++ {
		// A sleep this short would take far longer.
		workEnd := time.Now().Add(itemTime)
		now := time.Now()
		for now.Before(workEnd) {
			now = time.Now()
		}
		err = save(ctx, next+1)
		saving += time.Since(now)
	}
	return values{
		"store_calls_per_s": float64(calls.Load()-before) / time.Since(begin).Seconds(),
		"us_per_save":       saving.Seconds() * 1e6 / float64(items),
	}, err
}

// countedConn counts its writes, each of which is one call or one pipeline.
type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// storeDialer returns nil if the worker's store needs no dialer of its own.
func storeDialer(w worker) func(context.Context, string, string) (net.Conn, error) {
	if w.storeCalls == nil {
		return dialWithLatency(w.storeLatency)
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return countedConn{conn, w.storeCalls}, err
	}
}
