package postgres

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres"
)

func TestABusyWorkerDoesNotWaitForAutovacuum(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	server := testsql.Start(t, testsql.Postgres, "-c", "autovacuum_naptime=1d")
	db := server.Connect(t, server.TransportURL(t))
	driver, err := postgres.Open(db.URL, postgres.Options{})
	testenv.Must(t, err)
	worker := consumer.NewWorker(driver, "play")
	consumer.Handle(worker, "play.job", func(context.Context, []int) error { return nil })
	var running sync.WaitGroup
	running.Go(func() { _ = worker.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		_ = driver.Close(context.Background())
	})

	batch := slices.Repeat([]consumer.Request{{Type: "play.job", Payload: []int{1}}}, 1000)
	e2e.Eventually(t, 2*time.Minute, "the tables of jobs and records are vacuumed", func() bool {
		_, err := worker.Client().PublishBatch(t.Context(), "play", batch)
		testenv.Must(t, err)
		vacuumed := db.Column("SELECT relname FROM pg_stat_user_tables WHERE vacuum_count > 0")
		return slices.Contains(vacuumed, "consumer_jobs") && slices.Contains(vacuumed, "consumer_tracking_records")
	})
}
