package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// trial is one measurement of one contender, done in a process of its own.
type trial struct {
	Row          string        `json:"row"`
	Contender    string        `json:"contender"`
	Kind         string        `json:"kind"` // a key of measurements
	Jobs         int           `json:"jobs"`
	Concurrency  int           `json:"concurrency"`
	Hosts        int           `json:"hosts,omitempty"`         // Each has its own connections, in one OS process. The default is 1.
	Queue        string        `json:"queue,omitempty"`         // its type, where the broker has several
	Partitions   int           `json:"partitions,omitempty"`    // of the topic, where there are topics
	Shape        string        `json:"shape,omitempty"`         // of a workflow
	Sleep        time.Duration `json:"sleep,omitempty"`         // of the handler
	Jitter       time.Duration `json:"jitter,omitempty"`        // each job sleeps up to this much longer
	Padding      int           `json:"padding,omitempty"`       // drain: bytes added to each payload
	Batch        int           `json:"batch,omitempty"`         // enqueue: jobs a call
	Callers      int           `json:"callers,omitempty"`       // enqueue: goroutines that share the publisher
	Over         time.Duration `json:"over,omitempty"`          // how long the job's times spread, or the idle time
	StoreLatency time.Duration `json:"store_latency,omitempty"` // added to each round trip to a feature's store
	Most         int           `json:"-"`                       // repetitions of its row, 0 = as many as are asked for
}

// values is what a trial measured; the units stand in the names.
type values map[string]float64

// measurement is one way to measure.
type measurement struct {
	// load fills the queue, in the parent, before the contender's process starts;
	// nil: the queue is empty.
	load func(ctx context.Context, addr string, t trial, c contender) error
	run  func(ctx context.Context, env environment, t trial, c contender) (values, error)
}

// environment is the broker, as the child sees it.
type environment struct {
	addr        string
	probe       probe
	waitingOnly bool // see family
}

func measurements() map[string]measurement {
	return map[string]measurement{
		"drain":      {load: loadReady, run: drain},
		"weigh":      {load: loadReady, run: drainAndWeigh},
		"behind":     {load: loadReady, run: behindBacklog},
		"page":       {load: loadReady, run: page},
		"latency":    {run: latency},
		"retry":      {load: loadReady, run: retry},
		"idle":       {run: idle},
		"enqueue":    {run: enqueue},
		"promote":    {load: loadDue, run: promote},
		"hosts":      {run: hostsOverview},
		"ticks":      {run: ticks},
		"full key":   {load: loadReady, run: fullKey},
		"bulk retry": {load: loadFailed, run: bulkRetry},
		"workflow":   {run: timeWorkflow},
		"life":       {run: workflowLife},
		"lateness":   {load: loadSpread, run: lateness},
		"idle host":  {load: createQueues, run: idleHost("")},
		"stores":     {run: idleHost(idleStores)},

		"lock waits":     {load: loadTable, run: drainAndSampleLocks},
		"idle tables":    {run: idleOnTables},
		"table":          {load: loadTable, run: drainTable},
		"snapshot":       {load: loadTable, run: drainUnderSnapshot},
		"behind delayed": {load: loadBehindDelayed, run: drainTable},
		"commit":         {run: commitToStart},
	}
}

// trialLimit ends a trial that hangs.
const trialLimit = 5 * time.Minute

// runTrial is the child's work.
func runTrial(ctx context.Context, f family, addr string, t trial) (v values, err error) {
	ctx, cancel := context.WithTimeout(ctx, trialLimit)
	defer cancel()
	c, err := f.contender(t.Contender)
	if err != nil {
		return nil, err
	}
	p, err := f.probe(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	return measurements()[t.Kind].run(ctx, environment{addr, p, f.waitingOnly}, t, c)
}

// start begins to consume.
func (c contender) start(ctx context.Context, addr string, t trial, handle func(context.Context, orderPaid) error) (stop func() error, err error) {
	var stops []func() error
	for range max(t.Hosts, 1) {
		stop, err := c.consume(ctx, addr, worker{concurrency: t.Concurrency, jobs: t.Jobs, retryDelay: retryDelay, storeLatency: t.StoreLatency, handle: handle})
		if err != nil {
			return nil, err
		}
		stops = append(stops, stop)
	}
	return func() (err error) {
		for _, stop := range stops {
			err = errors.Join(err, stop())
		}
		return err
	}, nil
}

// await waits for done, or says how far the trial came.
func await(ctx context.Context, done <-chan struct{}, progress func() int64, t trial) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%d of %d jobs were handled: %w", progress(), t.Jobs, ctx.Err())
	}
}
