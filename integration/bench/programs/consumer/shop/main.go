// Command shop has a transactional publish, three job types, a schedule and the dashboard.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/bench/programs/consumer/shop/jobs"
	"github.com/goconsumer/consumer/integration/bench/programs/consumer/shop/orders"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/transport/postgres"
)

func main() { log.Fatal(run(context.Background())) }

func run(ctx context.Context) error {
	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	driver, err := postgres.Open(os.Getenv("DATABASE_URL"), postgres.Options{})
	if err != nil {
		return err
	}
	daily := jobs.BuildReport.Schedule(consumer.Schedule{Name: "report", Every: 24 * time.Hour}, jobs.Report{Days: 1})
	worker := consumer.NewWorker(driver, jobs.Queue, consumer.WithSchedule(daily))
	jobs.Register(worker)
	dashboard, err := admin.NewHandler(worker.Client(), admin.HandlerOptions{Prefix: "/jobs", Token: os.Getenv("ADMIN_TOKEN")})
	if err != nil {
		return err
	}
	http.Handle("/jobs/", dashboard)
	http.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		if err := orders.Place(r.Context(), pool, worker.Client()); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	go func() { log.Fatal(worker.Run(ctx)) }()
	return http.ListenAndServe("127.0.0.1:8080", nil)
}
