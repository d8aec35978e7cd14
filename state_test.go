package consumer_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv"
)

// startLog records when the jobs of each type started, on the clock of a synctest bubble.
type startLog struct {
	mu       sync.Mutex
	starts   map[string][]time.Duration
	ids      []string
	attempts int // attempts and deferrals beyond the first run
}

// runWithState calls publish and then runs a worker on the queue "q" for an hour.
func runWithState(t *testing.T, publish func(*consumer.Client), options ...consumer.Option) *startLog {
	log, start := &startLog{starts: map[string][]time.Duration{}}, time.Now()
	options = append(options, consumer.WithMemoryState(), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	worker := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "q", options...)
	consumer.Handle(worker, "*", func(ctx context.Context, _ struct{}) error {
		log.mu.Lock()
		defer log.mu.Unlock()
		job := core.JobFrom(ctx)
		log.starts[job.Type], log.ids = append(log.starts[job.Type], time.Since(start)), append(log.ids, job.ID)
		log.attempts += job.Attempt - 1 + job.Meta.Deferred()
		return ctx.Err()
	})
	publish(worker.Client())
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	if err := worker.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return log
}

func publishTimes(t *testing.T, c *consumer.Client, n int, jobType string, options ...consumer.PublishOption) {
	if _, err := c.PublishBatch(t.Context(), "q", slices.Repeat([]consumer.Request{{Type: jobType, Options: options}}, n)); err != nil {
		t.Fatal(err)
	}
}

func TestRateLimitPacesJobsWithoutSpendingAttempts(t *testing.T) {
	testenv.NotShort(t)
	for _, c := range []struct {
		limit consumer.RateLimit
		jobs  int
		want  time.Duration
	}{
		{consumer.RateLimit{Limit: 100, Per: time.Second}, 1000, 10 * time.Second},
		{consumer.RateLimit{Limit: 100, Per: time.Second, By: "type"}, 1000, 10 * time.Second},
		{consumer.RateLimit{Limit: 100, Per: time.Second, Burst: 100}, 300, 2 * time.Second},
		{consumer.RateLimit{Limit: 5}, 101, 20 * time.Second},
		{consumer.RateLimit{Limit: 1, Per: time.Second}, 101, 100 * time.Second},
		{consumer.RateLimit{Limit: 1, Per: time.Minute}, 41, 40 * time.Minute},
		{consumer.RateLimit{Limit: 1, Per: time.Minute, By: "type"}, 41, 40 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := runWithState(t, func(client *consumer.Client) { publishTimes(t, client, c.jobs, "t") },
				consumer.WithQueue("q", consumer.QueueConfig{RateLimit: c.limit, HandlerTimeout: 50 * time.Millisecond}))
			if took := slices.Max(log.starts["t"]); len(log.ids) != c.jobs || log.attempts > 0 || (took-c.want).Abs() > c.want/20 {
				t.Errorf("%+v: %d runs and %d extra attempts in %s, want %d runs in %s", c.limit, len(log.ids), log.attempts, took, c.jobs, c.want)
			}
		})
	}
}

func TestThrottledTenantDoesNotDelayAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := runWithState(t, func(c *consumer.Client) {
			publishTimes(t, c, 500, "busy", consumer.Meta("tenantId", 1))
			publishTimes(t, c, 1, "quiet", consumer.Meta("tenantId", 2))
		}, consumer.WithQueue("q", consumer.QueueConfig{Concurrency: 1, RateLimit: consumer.RateLimit{Limit: 10, Per: time.Second, By: "meta.tenantId"}}))
		if quiet, busy := log.starts["quiet"][0], slices.Max(log.starts["busy"]); quiet > 10*time.Millisecond || busy < 49*time.Second {
			t.Errorf("the quiet tenant started at %s and the busy one finished at %s", quiet, busy)
		}
	})
}

func TestUniqueIdempotentAndScheduledJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := runWithState(t, func(c *consumer.Client) {
			publishTimes(t, c, 1, "unique", consumer.ID("first"), consumer.Unique("k", time.Hour))
			if id, err := c.Publish(t.Context(), "q", "unique", nil, consumer.Unique("k", time.Hour)); id != "first" || !errors.Is(err, consumer.ErrDuplicate) {
				t.Errorf("duplicate: got %q, %v", id, err)
			}
			publishTimes(t, c, 5, "idempotent", consumer.IdempotencyKey("k"))
		}, consumer.WithQueue("q", consumer.QueueConfig{IdempotencyTTL: time.Hour}),
			consumer.WithSchedule(consumer.Schedule{Name: "half", Cron: "30 * * * *", Type: "tick"}))
		if len(log.starts) != 3 || len(log.ids) != 3 || log.ids[2] != "sched_half_20000101T003000Z" {
			t.Errorf("ran %v at %v", log.ids, log.starts)
		}
	})
}

func TestKeysThatDifferInInvalidBytesAreDistinct(t *testing.T) {
	testenv.NotShort(t)
	for name, option := range map[string]func(key string) consumer.PublishOption{
		"unique":         func(key string) consumer.PublishOption { return consumer.Unique(key, time.Hour) },
		"until finished": consumer.UniqueUntilFinished,
		"idempotency":    consumer.IdempotencyKey,
		"debounce":       func(key string) consumer.PublishOption { return consumer.Debounce(key, time.Second) },
	} {
		synctest.Test(t, func(t *testing.T) {
			log := runWithState(t, func(c *consumer.Client) {
				publishTimes(t, c, 1, "keyed", option("\xf4a"))
				publishTimes(t, c, 1, "keyed", option("\xf5a"))
			}, consumer.WithQueue("q", consumer.QueueConfig{IdempotencyTTL: time.Hour}))
			if len(log.ids) != 2 {
				t.Errorf("%s: %d jobs ran, want 2", name, len(log.ids))
			}
		})
	}
}

func TestStateAndSQLOptionsAreChecked(t *testing.T) {
	daily := consumer.WithSchedule(consumer.Schedule{Name: "daily", Cron: "@daily", Type: "t"})
	for want, options := range map[string][]consumer.Option{
		`"daily" needs a state store`:                                  {daily},
		"set Schedule.Process to one of the worker's queues: q, other": {daily, consumer.WithMemoryState(), consumer.Consume("other")},

		"defined twice":                      {daily, daily, consumer.WithMemoryState()},
		"need a state store":                 {consumer.WithQueue("q", consumer.QueueConfig{IdempotencyTTL: time.Hour})},
		"RateLimit needs":                    {consumer.WithQueue("q", consumer.QueueConfig{RateLimit: consumer.RateLimit{Per: time.Second}})},
		"needs a Redis or PostgreSQL driver": {consumer.WithState(nil, "")},
		"the database is nil":                {consumer.WithOutbox(nil)},
	} {
		if err := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "q", options...).Run(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	client := consumer.NewClient(drivertest.NewMemory(drivertest.Shape{}).Open())
	defer client.Close()
	for _, option := range []consumer.PublishOption{consumer.Unique("k", time.Hour), consumer.IdempotencyKey("k")} {
		if _, err := client.Publish(t.Context(), "q", "t", nil, option); !errors.Is(err, consumer.ErrInvalid) {
			t.Errorf("an option without effect: got %v", err)
		}
	}
}
