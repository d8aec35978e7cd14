package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer"
)

// Job types of a workflow's steps, besides jobType.
const (
	lastType  = "order.paid.last"  // signals that its handler has run
	gatedType = "order.paid.gated" // waits until the gate is open
)

// workflowRunner is a running worker that also submits the workflows. bullmq/flows.mjs mirrors it.
type workflowRunner struct {
	client    *consumer.Client
	shape     string
	retention time.Duration
	stop      func() error

	handled atomic.Int64
	last    chan struct{} // receives from the handler of lastType
	gate    chan struct{} // closed by cancelAndRetry
}

// startWorkflowRunner returns after the warm-up.
func startWorkflowRunner(ctx context.Context, addr string, t trial, retention time.Duration) (*workflowRunner, error) {
	driver, options, free, err := featureSet{}.open(addr, worker{concurrency: t.Concurrency})
	if err != nil {
		return nil, err
	}
	return runWorkflowsOn(ctx, consumer.NewWorker(driver, queue, options...), free, t, retention)
}

// runWorkflowsOn is startWorkflowRunner for a given worker. free closes what that uses.
func runWorkflowsOn(ctx context.Context, w *consumer.Worker, free func() error, t trial, retention time.Duration) (*workflowRunner, error) {
	r := &workflowRunner{shape: t.Shape, retention: retention, last: make(chan struct{}, 1), gate: make(chan struct{})}
	consumer.Handle(w, jobType, func(context.Context, orderPaid) error {
		r.handled.Add(1)
		return nil
	})
	consumer.Handle(w, lastType, func(context.Context, orderPaid) error {
		r.handled.Add(1)
		r.last <- struct{}{}
		return nil
	})
	consumer.Handle(w, gatedType, func(ctx context.Context, _ orderPaid) error {
		select {
		case <-r.gate:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	r.client = w.Client()
	r.stop = background(ctx, w.Run, free)
	if _, _, err := r.run(ctx, t.warmUpSteps()); err != nil {
		return nil, errors.Join(fmt.Errorf("warm up: %w", err), r.stop())
	}
	return r, nil
}

// submit builds and submits a workflow of n steps. All but the last have the given type.
func (r *workflowRunner) submit(ctx context.Context, n int, stepType string) (id string, err error) {
	parts := make([]consumer.Steps, n-1, n)
	for i := range parts {
		parts[i] = consumer.Step(strconv.Itoa(i), queue, stepType, newOrder(i))
	}
	if r.shape == fanIn {
		parts = []consumer.Steps{consumer.Batch(parts...)}
	}
	parts = append(parts, consumer.Step("last", queue, lastType, newOrder(n-1)))
	return r.client.SubmitWorkflow(ctx, consumer.Workflow{Retention: r.retention, Steps: consumer.Chain(parts...)})
}

// run times a workflow of n steps, from building it until the store has the last outcome.
func (r *workflowRunner) run(ctx context.Context, n int) (id string, took time.Duration, err error) {
	r.handled.Store(0)
	begin := time.Now()
	id, err = r.submit(ctx, n, jobType)
	if err == nil {
		err = r.awaitSuccess(ctx, id, n)
	}
	took = time.Since(begin)
	if handled := r.handled.Load(); err == nil && handled != int64(n) {
		err = fmt.Errorf("%d steps were submitted and %d handled", n, handled)
	}
	return id, took, err
}

// awaitSuccess reads the status back to back once the last handler has run, so that no polling
// interval is timed.
func (r *workflowRunner) awaitSuccess(ctx context.Context, id string, n int) error {
	if err := await(ctx, r.last, r.handled.Load, trial{Jobs: n}); err != nil {
		return err
	}
	for {
		status, err := r.client.Workflow(ctx, id)
		switch {
		case err != nil:
			return err
		case status.State == consumer.WorkflowRunning:
			continue
		case status.State != consumer.WorkflowSucceeded || status.Counts.Succeeded != n:
			return fmt.Errorf("a workflow of %d steps ended as %+v", n, status)
		default:
			return nil
		}
	}
}

// timeWorkflow measures one workflow of either contender.
func timeWorkflow(ctx context.Context, env environment, t trial, c contender) (values, error) {
	if c.name == bullMQ {
		took, err := timeBullMQ(ctx, env.addr, t)
		return workflowValues(t, took), err
	}
	r, err := startWorkflowRunner(ctx, env.addr, t, time.Hour)
	if err != nil {
		return nil, err
	}
	_, took, err := r.run(ctx, t.steps())
	return workflowValues(t, took), errors.Join(err, r.stop())
}

func workflowValues(t trial, took time.Duration) values {
	ms, steps := took.Seconds()*1000, float64(t.steps())
	return values{"ms": ms, "ms_per_step": ms / steps, "steps_per_s": steps / took.Seconds()}
}
