package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer"
)

// trial is one measurement of one contender, done in a process of its own.
type trial struct {
	Row         string `json:"row"`
	Contender   string `json:"contender"`
	Kind        string `json:"kind"` // a key of measurements
	Jobs        int    `json:"jobs"`
	Concurrency int    `json:"concurrency"`
	Hosts       int    `json:"hosts,omitempty"` // Each has its own connections, in one OS process. The default is 1.
	// Queue is the type of the queue, if the broker has several types.
	Queue string `json:"queue,omitempty"`
	// Partitions is the number of partitions, if the broker has topics.
	Partitions int `json:"partitions,omitempty"`
	// Keys is the number of keys over which the jobs are spread.
	Keys int `json:"keys,omitempty"`
	// Shape is the shape of a workflow.
	Shape string `json:"shape,omitempty"`
	// Sleep is the time for which the handler sleeps.
	Sleep   time.Duration `json:"sleep,omitempty"`
	Jitter  time.Duration `json:"jitter,omitempty"`  // each job sleeps up to this much longer
	Padding int           `json:"padding,omitempty"` // drain: bytes added to each payload
	// Batch is the number of jobs in one call of an enqueue trial.
	Batch int `json:"batch,omitempty"`
	// Rate is the number of jobs that a steady trial publishes each second.
	Rate int `json:"rate,omitempty"`
	// Callers is the number of goroutines that share the publisher in an enqueue trial.
	Callers int `json:"callers,omitempty"`
	// Over is the period over which the times of the jobs are spread, or the idle time.
	Over         time.Duration `json:"over,omitempty"`
	StoreLatency time.Duration `json:"store_latency,omitempty"` // added to each round trip to a feature's store
	// Distance is added to each round trip to the broker and the store.
	Distance time.Duration `json:"distance,omitempty"`
	// Most limits the repetitions of the trial's row. 0 means as many as are asked for.
	Most int `json:"-"`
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
		"drain":     {load: loadReady, run: drain},
		"weigh":     {load: loadReady, run: drainAndWeigh},
		"behind":    {load: loadReady, run: behindBacklog},
		"page":      {load: loadReady, run: page},
		"steady":    {run: steady},
		"latency":   {run: latency},
		"retry":     {load: loadReady, run: retry},
		"idle":      {run: idle},
		"enqueue":   {run: enqueue},
		"promote":   {load: loadDue, run: promote},
		"distance":  {load: loadReady, run: busySlots},
		"fleet":     {load: loadCounted, run: watchFleet},
		"chain":     {run: watchChain},
		"full key":  {load: loadReady, run: fullKey},
		"workflow":  {run: timeWorkflow},
		"awaiting":  {run: waitingWorkflows},
		"life":      {run: workflowLife},
		"lateness":  {load: loadSpread, run: lateness},
		"idle host": {load: createQueues, run: idleHost},

		"save":          {run: saveEachItem(consumer.SaveCheckpoint)},
		"save and wait": {run: saveEachItem(consumer.SaveCheckpointAndWait)},

		"lock waits":     {load: loadTable, run: drainAndSampleLocks},
		"table":          {load: loadTable, run: drainTable},
		"snapshot":       {load: loadTable, run: drainUnderSnapshot},
		"behind delayed": {load: loadBehindDelayed, run: drainTable},
		"keyed drain":    {load: loadKeyed(loadReady), run: drain},
		"keyed table":    {load: loadKeyed(loadTable), run: drainTable},
		"first jobs":     {load: loadKeyed(loadReady), run: firstJobs},
		"behind flood":   {load: loadKeyed(loadReady), run: behindFlood},
		"round trips":    {load: loadKeyed(loadReady), run: roundTrips},
		"commit":         {run: commitToStart},

		"build": {run: rebuild},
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
	stopAll := func() (err error) {
		for _, stop := range stops {
			err = errors.Join(err, stop())
		}
		return err
	}
	for range max(t.Hosts, 1) {
		stop, err := c.consume(ctx, addr, worker{concurrency: t.Concurrency, jobs: t.Jobs, retryDelay: retryDelay, storeLatency: t.StoreLatency, handle: handle})
		if err != nil {
			return nil, errors.Join(err, stopAll())
		}
		stops = append(stops, stop)
	}
	return stopAll, nil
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
