package consumer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/wiring"
)

// ErrNotAStep means that the calling handler does not run a step of a workflow.
var ErrNotAStep = errors.New("the job is not a workflow step")

// StepFrom returns the workflow and the step that the calling handler runs.
func StepFrom(ctx context.Context) (workflowID, name string, ok bool) {
	if run := workflow.RunOf(ctx); run != nil {
		workflowID, name = run.Names()
		return workflowID, name, true
	}
	return "", "", false
}

// SetResult sets the result of the calling handler's job to value as JSON. If the job is a step and
// succeeds, later steps can read it. Tracking stores it too. The last call counts.
func SetResult(ctx context.Context, value any) error {
	raw, err := json.Marshal(value)
	if err != nil {
		return Fail(fmt.Errorf("encode the result: %w", err))
	}
	jobrun.ReportResult(ctx, raw)
	return nil
}

// StepResult returns the result of a step of the calling handler's workflow. It is the zero value
// if that step succeeded without one, and tracking.ErrWrongState if it has not succeeded.
//
// If a handler returns the error of StepResult, [NeededSteps], [AddSteps] or [SkipSteps], an outage of
// the store uses no attempt, and an invalid request makes the job a dead letter at once.
func StepResult[T any](ctx context.Context, name string) (result T, err error) {
	err = decodeStepResult(ctx, name, &result)
	return result, err
}

// decodeStepResult is not generic, so that callers of StepResult do not compile it.
func decodeStepResult(ctx context.Context, name string, result any) error {
	run := workflow.RunOf(ctx)
	if run == nil {
		return Fail(ErrNotAStep)
	}
	raw, err := run.Result(ctx, name)
	if raw == nil {
		return err
	}
	if err := json.Unmarshal(raw, result); err != nil {
		return Fail(fmt.Errorf("decode the result of step %q: %w", name, rawjson.WithoutData(err, result)))
	}
	return nil
}

// NeededSteps yields the steps that the calling handler's step needs, and those that they have added,
// with their states, errors and results. It leaves Needs, NeedCount and AddedBy empty.
func NeededSteps(ctx context.Context) iter.Seq2[StepStatus, error] {
	return func(yield func(StepStatus, error) bool) { yieldNeededSteps(ctx, yield) }
}

// yieldNeededSteps is too large to be inlined, so callers of NeededSteps do not load the types that it uses.
func yieldNeededSteps(ctx context.Context, yield func(StepStatus, error) bool) {
	run := workflow.RunOf(ctx)
	if run == nil {
		yield(StepStatus{}, Fail(ErrNotAStep))
		return
	}
	for step, err := range run.Needs(ctx) {
		if !yield(stepStatusOf(step), err) {
			return
		}
	}
}

// AddSteps adds steps to the calling handler's workflow. They need the calling step, and the steps
// that need it also wait for them. Names that this step has added before, for example in an
// earlier attempt, are ignored.
func AddSteps(ctx context.Context, steps Steps) error {
	run := workflow.RunOf(ctx)
	if run == nil {
		return Fail(ErrNotAStep)
	}
	built, err := buildSteps(wiring.FromContext(ctx).Publishers, steps)
	if err != nil {
		return workflow.AsResult(err)
	}
	return run.Add(ctx, built)
}

// SkipSteps chooses between branches: if the calling handler succeeds, the named steps are skipped,
// and so are the steps that need their success. That is not a failure. Each must have the calling
// step among its needs, or have been added by it. Join the branches with [WhenAny].
//
// A checkpoint keeps the skips before it, so a run that continues from there need not repeat them.
func SkipSteps(ctx context.Context, names ...string) error {
	run := workflow.RunOf(ctx)
	if run == nil {
		return Fail(ErrNotAStep)
	}
	return run.Skip(ctx, names)
}
