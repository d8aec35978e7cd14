package consumer_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core/drivertest"
)

func TestAPublishedPayloadReachesItsHandler(t *testing.T) {
	type ids []int
	roundTrip(t, []int(nil), nil)
	roundTrip(t, ids(nil), nil)
	roundTrip(t, (*[]int)(nil), nil)
	roundTrip(t, []int{}, []int{})
	roundTrip(t, map[string]int(nil), map[string]int{})
	roundTrip(t, (*Order)(nil), &Order{})
	roundTrip(t, nil, []byte("{}"))
	for _, text := range []string{`{"id": 9007199254740993}`, `[1,2]`, `[]`} {
		roundTrip(t, []byte(text), []byte(text))
		roundTrip(t, json.RawMessage(text), json.RawMessage(text))
	}
}

func roundTrip[P any](t *testing.T, payload, want P) {
	t.Helper()
	job := consumer.Define[P]("q", "t")
	var got []P
	result := consumertest.Run(t, func(w *consumer.Worker) {
		job.Handle(w, func(ctx context.Context, received P) error {
			got = append(got, received)
			_, err := job.Publish(ctx, consumer.ClientFrom(ctx), payload)
			return err
		})
	}, job, payload)
	got = append(got, consumertest.Payloads(result.Published, job)...)
	if !reflect.DeepEqual(got, []P{want, want}) {
		t.Errorf("%#v was handled and recorded as %#v: %s", payload, got, result)
	}
}

func TestAHandlerThatCanGetNoJobsLogsTheFix(t *testing.T) {
	for want, options := range map[string][]consumer.Option{
		`consumer.Consume(\"mails\")`: nil,
		"QueueConfig.Types":           {consumer.Consume("mails"), consumer.WithQueue("mails", consumer.QueueConfig{Types: []string{"order.*"}})},
		"":                            {consumer.Consume("mails"), consumer.WithQueue("mails", consumer.QueueConfig{Types: []string{"mail.*"}})},
	} {
		synctest.Test(t, func(t *testing.T) {
			var logs strings.Builder
			options = append(options, consumer.WithLogger(slog.New(slog.NewTextHandler(&logs, nil))))
			worker := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "orders", options...)
			CloseOrder.Handle(worker, closeNothing)
			SendReceipt.Handle(worker, closeNothing)
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			err := worker.Run(ctx)
			if warnings := strings.Count(logs.String(), "WARN msg=handler.unreachable"); err != nil || warnings != min(len(want), 1) || !strings.Contains(logs.String(), want) {
				t.Errorf("Run = %v, want %q in:\n%s", err, want, &logs)
			}
		})
	}
}

func TestAHandlerRunsJobsOfItsTypeFromAnotherQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := drivertest.NewMemory(drivertest.Shape{})
		client := consumer.NewClient(broker.Open())
		defer client.Close()
		if _, err := consumer.Define[[]int]("orders", "t").Publish(t.Context(), client, []int{7}); err != nil {
			t.Fatal(err)
		}
		var got []int
		worker := consumer.NewWorker(broker.Open(), "orders", consumer.WithLogger(slog.New(slog.DiscardHandler)))
		consumer.Define[[]int]("mails", "t").Handle(worker, func(_ context.Context, ids []int) error {
			got = append(got, ids...)
			return nil
		})
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		if err := worker.Run(ctx); err != nil || !reflect.DeepEqual(got, []int{7}) {
			t.Errorf("Run = %v, and the handler got %v", err, got)
		}
	})
}
