package consumer_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestClientSignalsTheStepsOfABatchAndLearnsWhatCameFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testClientSignals)
}

func testClientSignals(t *testing.T) {
	worker := newWorker()
	consumer.Handle(worker, "unused", func(context.Context, struct{}) error { return nil })
	defer start(t, worker)()
	client, ctx := worker.Client(), t.Context()
	id, err := client.SubmitWorkflow(ctx, consumer.Workflow{Steps: consumer.Batch(consumer.SignalStep("legal", time.Hour), consumer.SignalStep("finance", 0))})
	testenv.Must(t, err)
	for _, invalid := range []error{
		client.WithTx(consumertest.Tx()).SignalWorkflow(ctx, id, "legal", consumer.Signal{}),
		client.SignalWorkflow(ctx, id, "legal", consumer.Signal{Result: func() {}}),
	} {
		if !errors.Is(invalid, consumer.ErrInvalid) {
			t.Errorf("got %v", invalid)
		}
	}

	const result = `{ "a": "<1.10>" }`
	testenv.Must(t, client.SignalWorkflow(ctx, id, "legal", consumer.Signal{Result: json.RawMessage(result), Sender: "ann"}))
	err = client.SignalWorkflow(ctx, id, "legal", consumer.Signal{Reject: "no"})
	late, isLate := errors.AsType[*consumer.SignalError](err)
	if !isLate || late.EndedBy != "signal" || late.Sender != "ann" || !errors.Is(err, tracking.ErrWrongState) {
		t.Errorf("got %v", err)
	}
	waiting, err := client.Workflows(ctx, consumer.WorkflowQuery{Awaiting: true})
	testenv.Must(t, err)
	if len(waiting.Workflows) != 1 || waiting.Workflows[0].Counts.Awaiting != 1 {
		t.Errorf("got %+v", waiting)
	}

	testenv.Must(t, client.SignalWorkflow(ctx, id, "finance", consumer.Signal{Result: 7}))
	page, err := client.WorkflowSteps(ctx, id, consumer.StepQuery{Results: true})
	testenv.Must(t, err)
	if string(page.Steps[0].Result) != result || string(page.Steps[1].Result) != "7" || page.Steps[1].Sender == "" {
		t.Errorf("got %+v", page.Steps)
	}
}
