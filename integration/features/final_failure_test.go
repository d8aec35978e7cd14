package features

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

func TestAFailureReportPrecedesItsDeadLetterAndTakesNoSlot(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b)
		l.Edit("concurrency: 8", "concurrency: 1")
		l.Publish("bad", `{}`)
		registry := core.NewRegistry()
		testenv.Must(t, registry.Handle("*", func(_ context.Context, job *core.Job) error {
			if job.ID == "bad" {
				return core.Fail(io.EOF)
			}
			return nil
		}))
		worker, err := consumer.LoadWorker(l.ConfigFile, all.Transports(), consumer.WithHandlers(registry), consumer.WithLogger(slog.New(slog.DiscardHandler)))
		testenv.Must(t, err)
		var reports atomic.Int64
		finish := make(chan struct{})
		worker.OnFinalFailure(func(context.Context, consumer.FinalFailure) {
			reports.Add(1)
			<-finish
		})
		var running sync.WaitGroup
		running.Go(func() { worker.Run(t.Context()) })
		t.Cleanup(running.Wait)
		deadLetters := func() int { return len(b.DeadLetters(t, "play")) }

		e2e.Eventually(t, limit, "the report has begun", func() bool { return reports.Load() > 0 })
		l.Publish("good", `{}`)
		l.AwaitAttempts("good", tracking.StateComplete, 1)
		l.AwaitAttempts("bad", tracking.StateActive, 1)
		early := deadLetters()
		close(finish)
		e2e.Eventually(t, limit, "the dead letter is stored", func() bool { return deadLetters() == 1 })
		if early > 0 || reports.Load() != 1 {
			t.Errorf("%d dead letters during the report, and %d reports", early, reports.Load())
		}
	})
}
