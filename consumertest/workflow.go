package consumertest

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
)

// defaultQueue runs the steps of all queues that have no settings.
const defaultQueue = testdriver.Queue

// WorkflowResult describes the workflow of a [RunWorkflow].
type WorkflowResult struct {
	consumer.WorkflowStatus
	// Steps has every step by name, including added ones, with its result.
	Steps map[string]consumer.StepStatus
	// Published holds the other jobs that the handlers have published.
	Published *Recorder

	order []string
}

// RunWorkflow is [Run] for a workflow. It returns when the workflow has ended, in whatever state.
// Its signal steps time out at once; see [RunWorkflowWithSignals].
func RunWorkflow(t testing.TB, register func(*consumer.Worker), workflow consumer.Workflow, options ...consumer.Option) *WorkflowResult {
	t.Helper()
	return runWorkflow(t, register, workflow, nil, options)
}

func runWorkflow(t testing.TB, register func(*consumer.Worker), workflow consumer.Workflow, signals Signals, options []consumer.Option) *WorkflowResult {
	t.Helper()
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	worker, recorder := newWorker(t, defaultQueue, append([]consumer.Option{consumer.Consume(configuredQueues(t, options)...)}, options...))
	recorder.runsStep = func(core.Message) bool { return true }
	handlers.Of(worker).Listeners = []core.Listener{limitRuns(stop)}
	register(worker)
	skipBulkWaits(worker, bounds.MaxBulkSize)
	var result *WorkflowResult
	err := whileRunning(ctx, worker, func(ctx context.Context) (err error) {
		result, err = awaitWorkflow(ctx, worker.Client(), workflow, signals)
		return err
	})
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	result.Published = recorder
	return result
}

// whileRunning runs the worker for the duration of use. If the worker or ctx ends first, it returns the cause.
func whileRunning(ctx context.Context, worker *consumer.Worker, use func(context.Context) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		stop(worker.Run(ctx))
	}()
	err := use(ctx)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	stop(nil)
	<-stopped
	return err
}

func configuredQueues(t testing.TB, options []consumer.Option) (names []string) {
	t.Helper()
	client, _ := NewClient(t, options...)
	service, err := wiring.ServiceOf(client)
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	for _, process := range service.Config().Processes {
		// A process that production could not run either fails only the steps that are published to it.
		if errs, _ := service.Config().Select([]string{process.Name}); len(errs) == 0 {
			names = append(names, process.Name)
		}
	}
	return names
}

// limitRuns stops a test in which a handler postpones its job forever.
func limitRuns(stop context.CancelCauseFunc) core.Listener {
	var mu sync.Mutex
	counts := map[string]int{}
	return func(e *core.Event) {
		if e.Kind != eventkind.Started {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		counts[e.Job.ID]++
		if counts[e.Job.ID] == maxRuns {
			stop(fmt.Errorf("a step of type %s has not ended after %d runs", e.Job.Type, maxRuns))
		}
	}
}

func awaitWorkflow(ctx context.Context, client *consumer.Client, workflow consumer.Workflow, signals Signals) (*WorkflowResult, error) {
	id, err := client.SubmitWorkflow(context.WithValue(ctx, ownWorkflow{}, true), workflow)
	if err != nil {
		return nil, err
	}
	result := &WorkflowResult{Steps: map[string]consumer.StepStatus{}}
	result.WorkflowStatus, err = signals.answerUntilEnd(ctx, client, id)
	if err != nil {
		return nil, err
	}
	steps, err := allSteps(ctx, client, id)
	for _, step := range steps {
		result.Steps[step.Name] = step
		result.order = append(result.order, step.Name)
	}
	return result, err
}

func allSteps(ctx context.Context, client *consumer.Client, id string) (steps []consumer.StepStatus, err error) {
	query := consumer.StepQuery{Results: true}
	for {
		page, err := client.WorkflowSteps(ctx, id, query)
		steps = append(steps, page.Steps...)
		if err != nil || page.Next == "" {
			return steps, err
		}
		query.Cursor = page.Next
	}
}

// String lists the states of the workflow and its steps, for failure messages.
func (r *WorkflowResult) String() string {
	var b strings.Builder
	b.WriteString(string(r.State))
	for _, name := range r.order {
		step := r.Steps[name]
		fmt.Fprintf(&b, "\n%s: %s", name, step.State)
		if step.Error != "" {
			fmt.Fprintf(&b, ": %s", step.Error)
		}
	}
	return b.String()
}

// StepResult decodes the result of a step. A step without one fails the test.
func StepResult[T any](r *WorkflowResult, name string) (result T) {
	r.Published.t.Helper()
	if err := json.Unmarshal(r.Steps[name].Result, &result); err != nil {
		r.Published.t.Fatalf("consumertest: read the result of step %q: %v; the workflow has %s", name, err, r)
	}
	return result
}
