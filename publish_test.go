package consumer_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core"
)

func TestPublishOptionsReachTheJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, recorder := consumertest.NewClient(t, consumer.WithQueue("orders", consumer.QueueConfig{Priorities: true}))
		deadline := time.Now().Add(2 * time.Hour)
		id, err := CloseOrder.Publish(t.Context(), client, Order{7}, consumer.ID("close-7"), consumer.At(time.Now().Add(time.Hour)),
			consumer.Priority(consumer.High), consumer.Key("customer-1"), consumer.Attempts(2), consumer.Timeout(time.Second),
			consumer.Deadline(deadline), consumer.Meta("tenantId", "t1"))
		if id != "close-7" || err != nil {
			t.Fatalf("Publish = %q, %v", id, err)
		}
		job := recorder.Jobs()[0]
		priority, _ := job.Meta.Priority()
		until, _ := job.Meta.Deadline()
		got := []any{job.Queue, job.ID, string(job.Payload), job.Delay, priority, job.Meta.PartitionKey(), job.MaxAttempts, job.Meta.Timeout(), until.Unix(), job.Meta.String("tenantId")}
		want := []any{"orders", "close-7", `{"id":7}`, time.Hour, consumer.High, "customer-1", 2, time.Second, deadline.Unix(), "t1"}
		if !slices.Equal(got, want) {
			t.Errorf("got %v\nwant %v", got, want)
		}
	})
}

func TestOptionsThatCannotBeHonouredAreErrors(t *testing.T) {
	client, recorder := consumertest.NewClient(t, consumer.WithQueue("orders", consumer.QueueConfig{Ordering: core.OrderingNone}))
	for want, options := range map[string][]consumer.PublishOption{
		"QueueConfig.Priorities":   {consumer.Priority(consumer.Low)},
		"keeps no order":           {consumer.Key("k")},
		"between 1 and 25, not 26": {consumer.Attempts(26)},
		"not 0":                    {consumer.Attempts(0)},
		"at least 1ms":             {consumer.Timeout(30)},
		"would never run":          {consumer.Deadline(time.Now().Add(time.Minute)), consumer.Delay(time.Hour)},
		"is empty":                 {consumer.ID("")},
		"timeoutMs must be":        {consumer.Meta("timeoutMs", "soon")},
	} {
		if _, err := CloseOrder.Publish(t.Context(), client, Order{}, options...); !errors.Is(err, consumer.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
	if jobs := recorder.Jobs(); len(jobs) > 0 {
		t.Errorf("%d jobs were published", len(jobs))
	}
}

func TestOneInvalidRequestStopsTheBatch(t *testing.T) {
	client, recorder := consumertest.NewClient(t, consumer.WithQueue("orders", consumer.QueueConfig{MaxSize: 1000}))
	for want, payload := range map[error]any{consumer.ErrInvalid: 42, consumer.ErrTooLarge: make([]int, 1000)} {
		_, err := client.PublishBatch(t.Context(), "orders", []consumer.Request{{Type: "x"}, {Type: "x", Payload: payload}})
		batch, ok := errors.AsType[*consumer.BatchError](err)
		if !ok || !errors.Is(batch.Errors[0], consumer.ErrNotSent) || !errors.Is(batch.Errors[1], want) || len(recorder.Jobs()) > 0 {
			t.Errorf("got %v and %d jobs, want %v and none", err, len(recorder.Jobs()), want)
		}
	}
}

func TestAFailedPublishReturnsTheIDForARetry(t *testing.T) {
	client, recorder := consumertest.NewClient(t)
	recorder.FailWith(io.EOF)
	if id, err := CloseOrder.Publish(t.Context(), client, Order{7}); id == "" || !errors.Is(err, io.EOF) {
		t.Errorf("Publish = %q, %v", id, err)
	}
	client.Close()
	if _, err := CloseOrder.Publish(t.Context(), client, Order{7}); !errors.Is(err, core.ErrClosed) {
		t.Errorf("Publish after Close: %v", err)
	}
}

func TestClientFromFindsTheClientOfTheContext(t *testing.T) {
	client, recorder := consumertest.NewClient(t)
	handler := func(ctx context.Context) error {
		consumer.ClientFrom(ctx).Close() // must leave the shared client open
		_, err := SendReceipt.Publish(ctx, consumer.ClientFrom(ctx), Order{7})
		return err
	}
	if err := handler(t.Context()); err == nil {
		t.Error("published without a client")
	}
	err := handler(client.Context(t.Context()))
	if got := consumertest.Payloads(recorder, SendReceipt); !slices.Equal(got, []Order{{7}}) || consumertest.Payloads(recorder, CloseOrder) != nil {
		t.Errorf("recorded %v, error %v", got, err)
	}
}
