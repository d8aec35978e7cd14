package consumertest

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow"
)

const (
	stepUnderTest = "consumertest.step"   // name of the step that RunStep runs
	neededType    = "consumertest.needed" // job type of the steps that it needs
)

// Needs has the outcomes of the steps that a step needs, by name. A value is the result of a step that
// has succeeded, or an error for one that has failed.
type Needs map[string]any

// StepRun describes the step of a [RunStep].
type StepRun struct {
	Result
	// Value is what the handler has passed to consumer.SetResult, as JSON.
	Value json.RawMessage
	// Added has the steps that the handler has added. They have not run.
	Added []consumer.StepStatus
	// Skipped has the names that a successful handler has passed to consumer.SkipSteps. They are not checked.
	Skipped []string
}

// RunStep is [Run] for a workflow step. The handler reads needs with consumer.StepResult and
// consumer.NeededSteps, and runs even if one of them has failed.
func RunStep[P any](t testing.TB, register func(*consumer.Worker), job consumer.Definition[P], payload P, needs Needs, options ...consumer.Option) *StepRun {
	t.Helper()
	// Needed steps have a queue of their own, because the step's may exclude their type.
	worker, recorder := newWorker(t, job.Queue(), append([]consumer.Option{consumer.Consume(defaultQueue)}, options...))
	recorder.runsStep = func(message core.Message) bool {
		step, err := core.DecodeAny(message.Body)
		return err == nil && (step.Type == neededType || stepName(step) == stepUnderTest)
	}
	ended, end := context.WithCancel(t.Context())
	defer end()
	run := &StepRun{Result: Result{Published: recorder}}
	events := newCollector(worker, 1, end)
	events.keyOf = func(_ string, job *core.Job) string { return stepName(job) }
	events.results[stepUnderTest] = &run.Result
	// This comes before the user's middleware, so that the latter sees only the step under test.
	worker.Use(needs.answer, run.recordSkips)
	consumer.Handle(worker, neededType, func(context.Context, struct{}) error { return nil })
	register(worker)
	skipBulkWaits(worker, 1)

	definition := consumer.Workflow{Steps: needs.before(job.Step(stepUnderTest, payload))}
	err := whileRunning(t.Context(), worker, func(ctx context.Context) error {
		id, err := worker.Client().SubmitWorkflow(context.WithValue(ctx, ownWorkflow{}, true), definition)
		if err != nil {
			return err
		}
		select {
		case <-ended.Done():
		case <-ctx.Done():
		}
		steps, err := allSteps(ctx, worker.Client(), id)
		run.describe(steps)
		return err
	})
	if err == nil {
		err = events.unfinished()
	}
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	return run
}

// recordSkips is middleware that stands in for the dependants of the step.
func (r *StepRun) recordSkips(next core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		step := workflow.RunOf(ctx)
		if step == nil {
			return next(ctx, job)
		}
		var mu sync.Mutex
		var skipped []string
		step.DivertSkips(func(names []string) {
			mu.Lock()
			defer mu.Unlock()
			skipped = append(skipped, names...)
		})
		err := next(ctx, job)
		mu.Lock()
		defer mu.Unlock()
		if err == nil && ctx.Err() == nil {
			r.Skipped = skipped
		}
		return err
	}
}

func (r *StepRun) describe(steps []consumer.StepStatus) {
	for _, step := range steps {
		if step.Name == stepUnderTest {
			r.Value = step.Result
		}
		if step.AddedBy == stepUnderTest {
			r.Added = append(r.Added, step)
		}
	}
}

// before returns a workflow of the needed steps, followed by step.
func (n Needs) before(step consumer.Steps) consumer.Steps {
	if len(n) == 0 {
		return step
	}
	var needed []consumer.Steps
	for _, name := range slices.Sorted(maps.Keys(n)) {
		needed = append(needed, consumer.Step(name, defaultQueue, neededType, nil))
	}
	return consumer.Chain(consumer.Batch(needed...), step.When(consumer.WhenAlways))
}

// answer is middleware that gives each needed step its outcome.
func (n Needs) answer(next core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		if job.Type != neededType {
			return next(ctx, job)
		}
		switch outcome := n[stepName(job)].(type) {
		case nil:
			return nil
		case error:
			return consumer.Fail(outcome)
		default:
			return consumer.SetResult(ctx, outcome)
		}
	}
}

func stepName(job *core.Job) (name string) {
	_ = json.Unmarshal(job.Meta.Get("workflowStep"), &name) // "" for another job
	return name
}
