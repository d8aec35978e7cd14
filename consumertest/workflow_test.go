package consumertest_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
)

type amount struct{ N int }

var (
	split  = consumer.Define[amount]("jobs", "split")
	square = consumer.Define[amount]("math", "square")
	sum    = consumer.Define[amount]("jobs", "sum")
	report = consumer.Define[amount]("mail", "report")
)

func arithmetic(w *consumer.Worker) {
	split.Handle(w, func(ctx context.Context, a amount) error {
		var members []consumer.Steps
		for i := range a.N {
			members = append(members, square.Step("square-"+strconv.Itoa(i), amount{i}, consumer.Delay(time.Hour)))
		}
		return errors.Join(consumer.AddSteps(ctx, consumer.Batch(members...)), consumer.SetResult(ctx, 0))
	})
	square.Handle(w, func(ctx context.Context, a amount) error {
		if a.N < 0 {
			return errors.New("negative")
		}
		return consumer.SetResult(ctx, a.N*a.N)
	})
	sum.Handle(w, func(ctx context.Context, _ amount) error {
		total := 0
		for step, err := range consumer.NeededSteps(ctx) {
			if err != nil {
				return err
			}
			n, err := consumer.StepResult[int](ctx, step.Name)
			if err != nil {
				return err
			}
			total += n
		}
		_, err := report.Publish(ctx, w.Client(), amount{total})
		return errors.Join(err, consumer.SetResult(ctx, total))
	})
}

func TestRunWorkflowRunsAddedStepsAndRecordsOtherJobs(t *testing.T) {
	t.Parallel()
	result := consumertest.RunWorkflow(t, arithmetic, consumer.Workflow{Steps: consumer.Chain(split.Step("split", amount{120}), sum.Step("sum", amount{}))})
	const want = 119 * 120 * 239 / 6
	reports := consumertest.Payloads(result.Published, report)
	if consumertest.StepResult[int](result, "sum") != want || len(result.Steps) != 122 || len(reports) != 1 || reports[0].N != want {
		t.Errorf("reports %v after %s", reports, result)
	}
}

func TestRunWorkflowUsesTheSettingsOfEachQueue(t *testing.T) {
	t.Parallel()
	steps := consumer.Chain(square.Step("bad", amount{-1}), sum.Step("sum", amount{}))
	result := consumertest.RunWorkflow(t, arithmetic, consumer.Workflow{Steps: steps},
		consumer.WithQueue("math", consumer.QueueConfig{Retry: consumer.RetryPolicy{MaxAttempts: 2}}))
	if result.Steps["bad"].Attempt != 2 || result.FailedStep != "bad" || result.String() != "failed\nbad: failed: negative\nsum: skipped" {
		t.Errorf("%+v: %s", result.WorkflowStatus, result)
	}
}

func TestBuilderEdges(t *testing.T) {
	t.Parallel()
	step := func(name string) consumer.Steps { return square.Step(name, amount{2}) }
	result := consumertest.RunWorkflow(t, arithmetic, consumer.Workflow{Steps: consumer.Batch(
		consumer.Chain(step("a"), consumer.Batch(), consumer.Batch(step("b"), consumer.Chain(step("c"), step("d"))), step("e")),
		consumer.Chain(consumer.Batch().Needs("a"), step("f"), step("g")),
		consumer.Chain(consumer.Batch(), step("h"), step("i")).Needs("b", "f").When(consumer.WhenFailed),
		consumer.Chain(consumer.Batch(), step("j")),
	)})
	for name, want := range map[string]string{
		"a": "succeeded succeeded ", "b": "succeeded succeeded a", "c": "succeeded succeeded a", "d": "succeeded succeeded c",
		"e": "succeeded succeeded b,d", "f": "succeeded succeeded a", "g": "succeeded succeeded f",
		"h": "skipped failed b,f", "i": "skipped succeeded h", "j": "succeeded succeeded ",
	} {
		s := result.Steps[name]
		if got := string(s.State) + " " + string(s.When) + " " + strings.Join(s.Needs, ","); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if result.State != consumer.WorkflowSucceeded {
		t.Error(result)
	}
}

func TestInvalidWorkflowsPublishNothing(t *testing.T) {
	t.Parallel()
	client, recorder := consumertest.NewClient(t)
	many := func(prefix string, n int) consumer.Steps {
		members := make([]consumer.Steps, n)
		for i := range members {
			members[i] = consumer.Step(prefix+strconv.Itoa(i), "q", "t", nil)
		}
		return consumer.Batch(members...)
	}
	for want, steps := range map[string]consumer.Steps{
		`step "a": the workflow chooses the job id`:  square.Step("a", amount{}, consumer.ID("mine")),
		`step "a": a workflow step cannot be unique`: square.Step("a", amount{}, consumer.Unique("k", time.Hour)),
		`step "a": marshal payload`:                  consumer.Step("a", "q", "t", func() {}),
		`step "a": its delay`:                        square.Step("a", amount{}, consumer.Delay(31*24*time.Hour)),
		`step "b500": the steps have more than`:      consumer.Chain(many("a", 2000), many("b", 2000)),
	} {
		_, err := client.SubmitWorkflow(t.Context(), consumer.Workflow{Steps: consumer.Batch(square.Step("valid", amount{}), steps)})
		if !errors.Is(err, consumer.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if page, err := client.Workflows(t.Context(), consumer.WorkflowQuery{}); len(recorder.Jobs()) > 0 || len(page.Workflows) > 0 || err != nil {
		t.Errorf("published %d jobs and stored %+v: %v", len(recorder.Jobs()), page, err)
	}
}

func TestStepFunctionsOutsideAWorkflow(t *testing.T) {
	t.Parallel()
	if result := consumertest.Run(t, arithmetic, split, amount{1}); !errors.Is(result.Err, consumer.ErrNotAStep) || len(result.Attempts) != 1 {
		t.Error(result)
	}
}

func TestTheWorkflowsOfAHandlerAreRecorded(t *testing.T) {
	t.Parallel()
	start := consumer.Define[amount]("q", "start")
	register := func(w *consumer.Worker) {
		start.Handle(w, func(ctx context.Context, a amount) error {
			steps := consumer.Chain(square.Step("first", a), square.Step("second", a, consumer.Delay(time.Hour)))
			client := consumer.ClientFrom(ctx).WithTx(consumertest.Tx())
			_, err := client.SubmitWorkflow(ctx, consumer.Workflow{ID: "w-7", Name: "squares", Steps: steps})
			_, repeated := client.SubmitWorkflow(ctx, consumer.Workflow{ID: "w-7", Name: "squares", Steps: steps})
			return errors.Join(err, repeated)
		})
	}
	for name, recorder := range map[string]*consumertest.Recorder{
		"a job":  consumertest.Run(t, register, start, amount{}).Published,
		"a step": consumertest.RunStep(t, register, start, amount{}, nil).Published,
	} {
		all := recorder.Workflows()
		if len(all) != 1 {
			t.Fatalf("%s has submitted %+v", name, all)
		}
		w, second := all[0], all[0].Jobs["second"]
		if w.ID != "w-7" || w.Name != "squares" || !w.InTx || strings.Join(w.Steps, " ") != "first second" || second.Type != square.Type() || second.Delay != time.Hour {
			t.Errorf("%s has submitted %+v", name, w)
		}
	}
}
