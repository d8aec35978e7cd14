package consumer_test

import (
	"context"
	"database/sql"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

func TestAPartialRetryPolicyKeepsTheDefaultDelay(t *testing.T) {
	failing := func(w *consumer.Worker) { SendReceipt.Handle(w, func(context.Context, Order) error { return io.EOF }) }
	for _, c := range []struct {
		retry, forType consumer.RetryPolicy
		attempts       int
		firstDelay     time.Duration
	}{
		{retry: consumer.RetryPolicy{MaxAttempts: 10, MaxDelay: time.Hour}, attempts: 10, firstDelay: time.Second},
		{retry: consumer.RetryPolicy{BaseDelay: consumer.NoDelay}, attempts: 25},
		{forType: consumer.RetryPolicy{MaxAttempts: 7}, attempts: 7, firstDelay: time.Second},
		{consumer.RetryPolicy{BaseDelay: time.Minute, Jitter: consumer.NoJitter}, consumer.RetryPolicy{MaxAttempts: 7}, 7, time.Minute},
		{consumer.RetryPolicy{MaxAttempts: 2}, consumer.RetryPolicy{BaseDelay: consumer.NoDelay}, 2, 0},
	} {
		queue := consumer.QueueConfig{Retry: c.retry, RetryTypes: map[string]consumer.RetryPolicy{"mail.*": c.forType}}
		result := consumertest.Run(t, failing, SendReceipt, Order{}, consumer.WithQueue("mails", queue))
		if len(result.Attempts) != c.attempts || result.Attempts[0].Delay.Truncate(time.Second) != c.firstDelay {
			t.Errorf("%+v: %s", c, result)
		}
	}
}

func TestInvalidSettingsNameTheirField(t *testing.T) {
	driver := drivertest.NewMemory(drivertest.Shape{}).Open()
	check := func(want string, options ...consumer.Option) {
		if err := consumer.NewWorker(driver, "q", options...).Run(t.Context()); !setuperr.Is(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for want, queue := range map[string]consumer.QueueConfig{
		"Replicas is -1":            {Replicas: -1},
		"Concurrency is 100001":     {Concurrency: 100_001},
		"ShutdownTimeout is 30ns":   {ShutdownTimeout: 30},
		"MaxSize is -1":             {MaxSize: -1},
		"MaxDelay is 60ns":          {Retry: consumer.RetryPolicy{BaseDelay: consumer.NoDelay, MaxDelay: 60}},
		"Ordering is fifo":          {Ordering: "fifo"},
		"Format is xml":             {Format: "xml"},
		"MaxCrashes is -1":          {MaxCrashes: -1},
		"MaxDefers is -1":           {MaxDefers: -1},
		"MaxStuck is -1":            {MaxStuck: -1},
		"30ns: it must be at least": {Recycle: consumer.Recycle{After: 30}},
		"DefaultJobType cannot":     {DefaultJobType: "a", Format: consumer.FormatDelayQueue},
		"Jitter is 3":               {Retry: consumer.RetryPolicy{Jitter: 3}},
		"Jitter is 1.5":             {RetryTypes: map[string]consumer.RetryPolicy{"a": {Jitter: 1.5}}},
		"Multiplier is 1001":        {Retry: consumer.RetryPolicy{Multiplier: 1001}},
		"Accept is ordering":        {Accept: []string{"delay", "ordering"}},
		"consumer.NoDelay":          {Retry: consumer.RetryPolicy{BaseDelay: -time.Second}},
		`RetryTypes["a"]`:           {RetryTypes: map[string]consumer.RetryPolicy{"a": {MaxAttempts: -1}}},
		`RetryTypes["a*b"]`:         {RetryTypes: map[string]consumer.RetryPolicy{"a*": {}, "a*b": {}}},
		`registered for "a"`:        {Types: []string{"a"}},
		"MaxLen is -1":              {DeadLetter: consumer.DeadLetterConfig{MaxLen: -1}},
		"DropOldest requires":       {DeadLetter: consumer.DeadLetterConfig{DropOldest: true}},
		"Prefix requires":           {DeadLetter: consumer.DeadLetterConfig{Prefix: "p"}},
		"LogOnly keeps nothing":     {DeadLetter: consumer.DeadLetterConfig{LogOnly: true, MaxLen: 1}},
		"must be a Redis driver":    {DeadLetter: consumer.DeadLetterConfig{Redis: driver}},
	} {
		check(want, consumer.WithQueue("q", queue))
	}
	check("requires WithOutbox", consumer.WithOutboxPollInterval(time.Second))
	check("at least 5ms", consumer.WithOutboxPollInterval(100))
	check("combined with WithSQLDeadLetters", consumer.WithSQLDeadLetters(&database.DB{Pool: new(sql.DB)}),
		consumer.WithQueue("q", consumer.QueueConfig{DeadLetter: consumer.DeadLetterConfig{MaxLen: 1}}))
}
