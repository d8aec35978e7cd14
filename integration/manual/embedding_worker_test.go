package manual_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/redis"
)

var quiet = consumer.WithLogger(slog.New(slog.DiscardHandler))

func TestClientAndWorkerOnADriver(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		kind, _ := all.Transports().Find(b.URL())
		driver, err := kind.Open(transport.Endpoint{URL: b.URL()})
		testenv.Must(t, err)
		defer func() { _ = driver.Close(context.Background()) }()
		queue := b.Queue("orders")
		client := consumer.NewClient(driver, quiet)
		defer client.Close()
		roundTrip(t, client, consumer.NewWorker(driver, queue, quiet), queue)

		// The worker left the driver open. Only Kafka orders by key.
		_, err = client.Publish(t.Context(), queue, "first", nil, consumer.Key("k"))
		if want := map[bool]error{false: consumer.ErrInvalid}[kind.Name == "kafka"]; !errors.Is(err, want) {
			t.Errorf("publish with a key: %v, want %v", err, want)
		}
	})
}

func TestClientAndWorkerFromAConfigFile(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := e2e.NewPlay(t, e2e.LongSessions(b), "1")
		client, err := consumer.LoadClient(l.ConfigFile, all.Transports(), quiet)
		testenv.Must(t, err)
		defer client.Close()
		worker, err := consumer.LoadWorker(l.ConfigFile, all.Transports(), quiet)
		testenv.Must(t, err)
		roundTrip(t, client, worker, "play")
		if _, err := client.Publish(t.Context(), "paly", "first", nil); !errors.Is(err, consumer.ErrUnknownProcess) {
			t.Errorf("publish to an unknown process: %v", err)
		}

		redisOnly, err := consumer.LoadClient(l.ConfigFile, transport.Set{redis.Transport()}, quiet)
		testenv.Must(t, err)
		defer redisOnly.Close()
		if _, err := redisOnly.Publish(t.Context(), "play", "first", nil); setuperr.Is(err) == (b.Transport() == "redis") {
			t.Errorf("publish with only the Redis transport: %v", err)
		}
	})
}

// roundTrip publishes a delayed job that is retried once and then publishes a second job.
func roundTrip(t *testing.T, client *consumer.Client, worker *consumer.Worker, queue string) {
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	first, second := consumer.Define[[]int](queue, "first"), consumer.Define[[]int](queue, "second")
	first.Handle(worker, func(ctx context.Context, numbers []int) error {
		attempt := consumer.JobFrom(ctx).Attempt
		if attempt == 1 {
			return consumer.RetryAfter(time.Millisecond, io.EOF)
		}
		_, err := second.Publish(ctx, consumer.ClientFrom(ctx), append(numbers, attempt))
		return err
	})
	var got []int
	second.Handle(worker, func(_ context.Context, numbers []int) error {
		got = numbers
		stop()
		return nil
	})
	_, err := first.Publish(ctx, client, []int{7}, consumer.Delay(50*time.Millisecond), consumer.Timeout(time.Minute))
	testenv.Must(t, err)
	testenv.Must(t, worker.Run(ctx))
	if !slices.Equal(got, []int{7, 2}) {
		t.Errorf("the second job got %v, want [7 2]", got)
	}
}
