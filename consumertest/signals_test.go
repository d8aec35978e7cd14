package consumertest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
)

var (
	route = consumer.Define[amount]("jobs", "route")
	pay   = consumer.Define[amount]("jobs", "pay")
)

// purchases asks for an approval only above 100, and pays what was approved.
func purchases(w *consumer.Worker) {
	route.Handle(w, func(ctx context.Context, a amount) error {
		if a.N > 100 {
			return consumer.SkipSteps(ctx, "pay-now")
		}
		return consumer.SkipSteps(ctx, "approve")
	})
	pay.Handle(w, func(ctx context.Context, a amount) (err error) {
		if a.N == 0 {
			a.N, err = consumer.StepResult[int](ctx, "approve")
		}
		return errors.Join(err, consumer.SetResult(ctx, a.N))
	})
	report.Handle(w, func(context.Context, amount) error { return nil })
}

func purchase(n int) consumer.Workflow {
	approved := consumer.Chain(
		consumer.SignalStep("approve", 24*time.Hour),
		consumer.Batch(pay.Step("pay-later", amount{}), report.Step("decline", amount{}).When(consumer.WhenFallback)),
	)
	return consumer.Workflow{Steps: consumer.Chain(
		route.Step("route", amount{n}),
		consumer.Batch(pay.Step("pay-now", amount{n}), approved),
		report.Step("close", amount{}).When(consumer.WhenAny),
	)}
}

func TestSignalsChooseTheBranchesOfAWorkflow(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		amount         int
		signals        consumertest.Signals
		branch, reason string
	}{
		"no approval is needed": {amount: 5, branch: "pay-now"},
		"approved":              {amount: 500, signals: consumertest.Signals{"approve": {Result: 450}}, branch: "pay-later"},
		"rejected":              {amount: 500, signals: consumertest.Signals{"approve": {Reject: "no"}}, branch: "decline", reason: "signal_rejected"},
		"timed out":             {amount: 500, branch: "decline", reason: "signal_timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			result := consumertest.RunWorkflowWithSignals(t, purchases, purchase(c.amount), c.signals)
			ran := slices.DeleteFunc([]string{"pay-now", "pay-later", "decline", "close"}, func(name string) bool {
				return result.Steps[name].State == consumer.StepSkipped
			})
			if result.State != consumer.WorkflowSucceeded || !slices.Equal(ran, []string{c.branch, "close"}) || result.Steps["approve"].Reason != c.reason {
				t.Fatal(result)
			}
			if c.branch == "pay-later" && consumertest.StepResult[int](result, c.branch) != 450 {
				t.Error(result.Steps[c.branch])
			}
		})
	}
}

func TestRunStepReportsTheSkippedSteps(t *testing.T) {
	t.Parallel()
	run := consumertest.RunStep(t, purchases, route, amount{5}, nil)
	if !slices.Equal(run.Skipped, []string{"approve"}) {
		t.Errorf("got %+v", run)
	}
}

func TestACheckpointAfterASkipKeepsIt(t *testing.T) {
	t.Parallel()
	handlers := func(w *consumer.Worker) {
		route.Handle(w, func(ctx context.Context, _ amount) error {
			return errors.Join(consumer.SaveCheckpoint(ctx, 1), consumer.SkipSteps(ctx, "approve"), consumer.SaveCheckpoint(ctx, 2))
		})
	}
	run := consumertest.RunStep(t, handlers, route, amount{5}, nil)
	if len(run.Attempts) != 1 || !slices.Equal(run.Skipped, []string{"approve"}) || string(run.Checkpoint) != "2" {
		t.Errorf("got %s", run)
	}
}

func TestRunWorkflowFailsTheTestIfAWaitCannotEnd(t *testing.T) {
	t.Parallel()
	test := &fatalRecorder{TB: t}
	var running sync.WaitGroup
	running.Go(func() {
		consumertest.RunWorkflow(test, purchases, consumer.Workflow{Steps: consumer.SignalStep("approve", 0)})
	})
	running.Wait()
	if !strings.Contains(test.message, `step "approve" waits for a signal`) {
		t.Errorf("got %q", test.message)
	}
}
