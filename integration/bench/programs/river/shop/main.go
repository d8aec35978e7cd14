// Command shop has a transactional publish, three job types, a schedule and River's dashboard.
package main

import (
	"context"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"riverqueue.com/riverui"

	"github.com/goconsumer/consumer/integration/bench/programs/river/shop/jobs"
	"github.com/goconsumer/consumer/integration/bench/programs/river/shop/orders"
)

func main() { log.Fatal(run(context.Background())) }

func run(ctx context.Context) error {
	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	workers := river.NewWorkers()
	jobs.Register(workers)
	report := func() (river.JobArgs, *river.InsertOpts) { return jobs.Report{Days: 1}, nil }
	client, err := river.NewClient(riverpgxv5.New(pool), &river.Config{
		Queues:       map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 16}},
		Workers:      workers,
		PeriodicJobs: []*river.PeriodicJob{river.NewPeriodicJob(river.PeriodicInterval(24*time.Hour), report, nil)},
	})
	if err != nil {
		return err
	}
	dashboard, err := riverui.NewHandler(&riverui.HandlerOpts{Endpoints: riverui.NewEndpoints(client, nil), Logger: slog.Default(), Prefix: "/jobs"})
	if err != nil {
		return err
	}
	if err := dashboard.Start(ctx); err != nil {
		return err
	}
	http.Handle("/jobs/", dashboard)
	http.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		if err := orders.Place(r.Context(), pool, client); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	if err := client.Start(ctx); err != nil {
		return err
	}
	return http.ListenAndServe("127.0.0.1:8080", nil)
}
