// Command bulk compares a bulk handler that inserts 500 rows into PostgreSQL at once with a
// handler that inserts one. It starts PostgreSQL and Redis, which holds the jobs.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/redis"
)

const slots = 16 // the default concurrency

type visit struct {
	ID   int    `json:"id"`
	Path string `json:"path"`
}

var recordVisit = consumer.Define[visit]("visits", "visit.record")

// contender registers a handler that reports the rows that it has inserted.
type contender func(w *consumer.Worker, db *pgxpool.Pool, inserted func(int))

func single(w *consumer.Worker, db *pgxpool.Pool, inserted func(int)) {
	recordVisit.Handle(w, func(ctx context.Context, v visit) error {
		tag, err := db.Exec(ctx, "INSERT INTO visits VALUES ($1, $2)", v.ID, v.Path)
		inserted(int(tag.RowsAffected()))
		return err
	})
}

func bulk(w *consumer.Worker, db *pgxpool.Pool, inserted func(int)) {
	recordVisit.HandleBulk(w, consumer.BulkOptions{Size: 500}, func(ctx context.Context, jobs []consumer.BulkJob[visit]) error {
		ids, paths := make([]int, len(jobs)), make([]string, len(jobs))
		for i, job := range jobs {
			ids[i], paths[i] = job.Payload.ID, job.Payload.Path
		}
		tag, err := db.Exec(ctx, "INSERT INTO visits SELECT * FROM unnest($1::int[], $2::text[])", ids, paths)
		inserted(int(tag.RowsAffected()))
		return err
	})
}

func main() {
	jobs, reps := flag.Int("jobs", 100_000, "jobs in each measurement"), flag.Int("reps", 3, "repetitions")
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	err := run(ctx, *jobs, max(*reps, 1))
	if cancel(); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, jobs, reps int) error {
	dir, err := os.MkdirTemp("", "bench-bulk-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	server, stop, err := testredis.Run(dir)
	if err != nil {
		return err
	}
	defer stop()
	driver, err := redis.Open(server.URL(), redis.Options{})
	if err != nil {
		return err
	}
	defer driver.Close(ctx)
	postgres, err := testsql.Run(testsql.Postgres)
	if err != nil {
		return err
	}
	defer postgres.Close()
	var rates [2][]float64
	var ratios []float64
	for rep := range reps {
		for turn := range rates {
			i := (rep + turn) % len(rates)
			rate, err := measure(ctx, driver, postgres, []contender{bulk, single}[i], jobs)
			if err != nil {
				return err
			}
			rates[i] = append(rates[i], rate)
		}
		ratios = append(ratios, rates[0][rep]/rates[1][rep])
	}
	fmt.Printf("jobs/s: bulk %.0f  single %.0f  ratio %.2f\n", median(rates[0]), median(rates[1]), median(ratios))
	return nil
}

// measure drains a backlog into a new database, and returns jobs per second.
func measure(ctx context.Context, driver core.Driver, postgres *testsql.Server, register contender, jobs int) (float64, error) {
	db, err := newDatabase(ctx, postgres)
	if err != nil {
		return 0, err
	}
	defer db.Close()
	worker := consumer.NewWorker(driver, recordVisit.Queue(), consumer.WithoutStores(), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	requests := make([]consumer.Request, jobs)
	for i := range requests {
		requests[i] = recordVisit.Request(visit{i, "/products/0123456789"})
	}
	for batch := range slices.Chunk(requests, 1000) {
		if _, err := worker.Client().PublishBatch(ctx, recordVisit.Queue(), batch); err != nil {
			return 0, err
		}
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	var rows atomic.Int64
	register(worker, db, func(n int) {
		if rows.Add(int64(n)) == int64(jobs) {
			stop()
		}
	})
	begin := time.Now()
	err = worker.Run(running) // includes the last acknowledgements
	return float64(jobs) / time.Since(begin).Seconds(), errors.Join(err, ctx.Err())
}

func newDatabase(ctx context.Context, postgres *testsql.Server) (*pgxpool.Pool, error) {
	url, err := postgres.Create()
	if err != nil {
		return nil, err
	}
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	config.MaxConns = slots
	db, err := pgxpool.NewWithConfig(ctx, config)
	if err == nil {
		_, err = db.Exec(ctx, "CREATE TABLE visits (id int PRIMARY KEY, path text NOT NULL)")
	}
	return db, err
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
