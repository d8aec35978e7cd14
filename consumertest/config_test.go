package consumertest_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/redis"
)

// Nothing listens at these addresses.
const productionFile = `
transports:
  rabbit: {url: "amqp://127.0.0.1:1/", management: ""}
  redis: {url: "redis://127.0.0.1:1"}
processes:
  billing:
    transport: rabbit
    queue: shop
    isolation: os
    retry: {type: fixed, max_attempts: 2, base_delay: 1m, jitter: 0}
  ledger: {transport: redis, queue: shop, ordering: key}
  events:
    transport: rabbit
    queue: events
    format: raw
    mapping: {type: header.kind, payload: body.data, id: body.ref}
handlers:
  legacy: {exec: {command: [no-such-program]}}
tracking: {transport: redis}
`

const stateSection = "state: {transport: redis}\n"

type invoice struct{ Number int }

var (
	chargeInvoice = consumer.Define[invoice]("billing", "invoice.due")
	bookInvoice   = consumer.Define[invoice]("ledger", "invoice.due")
)

func configOf(t *testing.T, text string) consumer.Option {
	path := filepath.Join(t.TempDir(), "consumer.yaml")
	testenv.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return consumertest.Config(path, []transport.Transport{amqp.Transport(), redis.Transport()})
}

func TestConfigRefusesAndRetriesAsProductionDoes(t *testing.T) {
	t.Parallel()
	run := func(process string, option consumer.PublishOption) *consumertest.Result {
		return consumertest.Run(t, func(w *consumer.Worker) {
			chargeInvoice.Handle(w, func(ctx context.Context, due invoice) error {
				_, err := consumer.ClientFrom(ctx).Publish(ctx, process, "invoice.due", due, option)
				return err
			})
		}, chargeInvoice, invoice{7}, configOf(t, productionFile))
	}
	for want, result := range map[string]*consumertest.Result{
		"keeps no order":      run("billing", consumer.Key("k")),
		"did you mean ledger": run("legder", consumer.Delay(0)),
		"need a state store":  run("ledger", consumer.Unique("k", time.Hour)),
	} {
		if len(result.Attempts) != 2 || result.Attempts[0].Delay != time.Minute || !strings.Contains(result.String(), want) {
			t.Errorf("want two attempts with %q, got %s", want, result)
		}
	}
	result := run("ledger", consumer.Key("k"))
	if booked := consumertest.Payloads(result.Published, bookInvoice); len(booked) != 1 {
		t.Errorf("published %v after %s", booked, result)
	}
}

func TestConfigAppliesToAClientAndItsTransactions(t *testing.T) {
	t.Parallel()
	client, recorder := consumertest.NewClient(t, configOf(t, productionFile+stateSection))
	if _, err := chargeInvoice.Publish(t.Context(), client, invoice{1}, consumer.Key("k")); !errors.Is(err, consumer.ErrInvalid) {
		t.Errorf("got %v, want ErrInvalid", err)
	}
	_, err := bookInvoice.Publish(t.Context(), client.WithTx(consumertest.Tx()), invoice{2}, consumer.Key("k"))
	testenv.Must(t, err)
	if jobs := recorder.Jobs(); len(jobs) != 1 || jobs[0].Queue != "ledger" || !jobs[0].InTx {
		t.Errorf("recorded %v", jobs)
	}
}

func TestRunMessageAppliesTheMapping(t *testing.T) {
	t.Parallel()
	var got invoice
	var id string
	register := func(w *consumer.Worker) {
		consumer.Handle(w, "invoice.paid", func(ctx context.Context, paid invoice) error {
			got, id = paid, consumer.JobFrom(ctx).ID
			return nil
		})
	}
	for body, want := range map[string]consumertest.Outcome{`{"ref":"r1","data":{"Number":7}}`: consumertest.Succeeded, `{"other":1}`: consumertest.Dead} {
		message := consumer.Origin{Body: []byte(body), Headers: core.Fields{{Name: "kind", Value: []byte("invoice.paid")}}}
		if result := consumertest.RunMessage(t, register, "events", message, configOf(t, productionFile)); result.Outcome != want {
			t.Errorf("%s: got %s", body, result)
		}
	}
	if got.Number != 7 || id != "r1" {
		t.Errorf("the handler got %v with the id %q", got, id)
	}
}

func TestEachSubscriberRunsItsOwnHandler(t *testing.T) {
	t.Parallel()
	register := func(w *consumer.Worker) {
		for _, definition := range []consumer.Definition[invoice]{chargeInvoice, bookInvoice} {
			definition.Handle(w, func(ctx context.Context, _ invoice) error { return consumer.SetResult(ctx, definition.Queue()) })
		}
		consumer.Define[invoice]("billing", "refund").Handle(w, func(context.Context, invoice) error { return nil })
	}
	config := configOf(t, productionFile+stateSection)
	steps := consumer.Chain(chargeInvoice.Step("billing", invoice{}), bookInvoice.Step("ledger", invoice{}))
	result := consumertest.RunWorkflow(t, register, consumer.Workflow{Steps: steps}, config)
	for _, name := range []string{"billing", "ledger"} {
		if got := consumertest.StepResult[string](result, name); got != name {
			t.Errorf("%s has run the handler of %s", name, got)
		}
	}
	if step := consumertest.RunStep(t, register, bookInvoice, invoice{}, consumertest.Needs{"before": 1}, config); string(step.Value) != `"ledger"` {
		t.Errorf("the step has returned %s", step.Value)
	}
	if result := consumertest.Run(t, register, consumer.Define[invoice]("ledger", "refund"), invoice{}, config); result.Reason != "unregistered" {
		t.Errorf("ledger has run a handler of billing: %s", result)
	}
}

func TestJobsLeftInTheOldQueueOfADefinitionRunBesideSubscribers(t *testing.T) {
	t.Parallel()
	succeed := func(context.Context, invoice) error { return nil }
	register := func(w *consumer.Worker) {
		chargeInvoice.Handle(w, succeed)
		bookInvoice.Handle(w, succeed)
		consumer.Define[invoice]("reports", "report.build").Handle(w, succeed)
	}
	config := configOf(t, strings.Replace(productionFile, "processes:\n", `processes:
  orders: {transport: redis, queue: orders}
  reports: {transport: redis, queue: reports}
`, 1))
	before := consumer.Define[invoice]("orders", "report.build")
	if result := consumertest.Run(t, register, before, invoice{}, config); result.Outcome != consumertest.Succeeded {
		t.Errorf("got %s", result)
	}
}
