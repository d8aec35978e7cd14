package manual_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/behind"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
)

func TestRecommendedKeepsBothStoresOnTheDriversServer(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		kind, _ := transport.Set(all.Transports()).Find(b.URL())
		driver, err := kind.Open(transport.Endpoint{URL: b.URL()})
		testenv.Must(t, err)
		defer driver.Close(context.Background())
		client := consumer.NewClient(driver, consumer.Recommended())
		defer client.Close()
		id, err := client.Publish(t.Context(), "orders", "order.close", struct{}{})
		testenv.Must(t, err)
		job, err := client.Job(t.Context(), id)
		if err != nil || job.State != tracking.StateInactive {
			t.Fatalf("before a worker runs, the job is %q: %v", job.State, err)
		}

		defer runFailingWorker(t, driver)()
		e2e.Eventually(t, 30*time.Second, "the job waits for a retry", func() bool {
			job, err = client.Job(t.Context(), id)
			return err == nil && job.State == tracking.StateFailed
		})
		if job.MaxAttempts != 25 {
			t.Errorf("the job has %d attempts", job.MaxAttempts)
		}
		e2e.Eventually(t, 30*time.Second, "the state store lists the worker", func() bool {
			overview, err := behind.Hosts(t.Context(), client)
			return err == nil && len(overview.Hosts) == 1
		})
	}, "Redis", "PostgreSQL")
}

func runFailingWorker(t *testing.T, driver core.Driver) (stop func()) {
	worker := consumer.NewWorker(driver, "orders", consumer.Recommended())
	consumer.Handle(worker, "order.close", func(context.Context, struct{}) error { return io.EOF })
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- worker.Run(ctx) }()
	return func() {
		cancel()
		testenv.Must(t, <-ended)
	}
}
