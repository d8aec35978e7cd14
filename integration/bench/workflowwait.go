package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/goconsumer/consumer"
)

// waitingWorkflows compares the commands of an idle worker before and after workflows have begun to
// wait for signals. The store has the finished workflow of the warm-up in both periods.
func waitingWorkflows(ctx context.Context, env environment, t trial, _ contender) (v values, err error) {
	r, err := startWorkflowRunner(ctx, env.addr, trial{Shape: chain, Jobs: 1, Concurrency: t.Concurrency}, time.Hour)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.stop()) }()
	before, err := idleCommandRate(ctx, env.probe, t.Over)
	if err != nil {
		return nil, err
	}
	err = r.submitWaiting(ctx, t.Jobs)
	if err != nil {
		return nil, err
	}
	after, err := idleCommandRate(ctx, env.probe, t.Over)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	page, err := r.client.Workflows(ctx, consumer.WorkflowQuery{Awaiting: true})
	listed := time.Since(begin)
	if err == nil && (page.Awaiting != t.Jobs || page.Stalled != 0) {
		err = fmt.Errorf("of %d workflows, %d wait and %d are stalled", t.Jobs, page.Awaiting, page.Stalled)
	}
	return values{"commands_per_s_before": before, "commands_per_s": after, "commands_ratio": after / before, "list_ms": listed.Seconds() * 1000}, err
}

// submitWaiting submits n workflows whose first step waits for a day.
func (r *workflowRunner) submitWaiting(ctx context.Context, n int) error {
	const callers = 16
	steps := consumer.Chain(consumer.SignalStep("approve", 24*time.Hour), consumer.Step("ship", queue, jobType, newOrder(0)))
	errs := make([]error, callers)
	var submitting sync.WaitGroup
	for caller := range callers {
		submitting.Go(func() {
			for i := caller; i < n && errs[caller] == nil; i += callers {
				_, errs[caller] = r.client.SubmitWorkflow(ctx, consumer.Workflow{Steps: steps})
			}
		})
	}
	submitting.Wait()
	return errors.Join(errs...)
}

// idleCommandRate first pauses, so that all workflows are old enough to be reconciled.
func idleCommandRate(ctx context.Context, p probe, window time.Duration) (float64, error) {
	var commands [2]int64
	for i, pause := range []time.Duration{window / 3, window} {
		err := sleep(ctx, pause)
		if err != nil {
			return 0, err
		}
		used, err := p.usage(ctx)
		if err != nil {
			return 0, err
		}
		commands[i] = used.commands
	}
	return float64(commands[1]-commands[0]) / window.Seconds(), nil
}
