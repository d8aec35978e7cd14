// Command outbox compares the outbox (PostgreSQL, relay, Redis, handler) with river on the
// same PostgreSQL. It starts both servers. Each measurement has a new schema, and the
// contenders take turns at going first.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// bench holds the servers and the settings of a run.
type bench struct {
	postgres *testsql.Server
	redisURL string
	reps     int
	scale    float64
}

func main() {
	var b bench
	rows := flag.String("rows", "backlog,live,latency,memory", "measurements to run")
	relay := flag.Bool("relay", false, "only relay from the database URL to the Redis URL in the arguments (used by the memory row)")
	flag.IntVar(&b.reps, "reps", 3, "repetitions of each comparison")
	flag.Float64Var(&b.scale, "scale", 1, "factor for the number of jobs")
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	var err error
	if *relay {
		err = relayOnly(ctx, flag.Arg(0), flag.Arg(1))
	} else {
		err = b.run(ctx, strings.Split(*rows, ","))
	}
	if cancel(); err != nil {
		log.Fatal(err)
	}
}

func (b *bench) run(ctx context.Context, rows []string) error {
	dir, err := os.MkdirTemp("", "bench-outbox-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	redis, stop, err := testredis.Run(dir)
	if err != nil {
		return err
	}
	defer stop()
	b.redisURL = redis.URL()
	b.postgres, err = testsql.Run(testsql.Postgres)
	if err != nil {
		return err
	}
	defer b.postgres.Close()
	for _, row := range rows {
		switch row {
		case "backlog":
			err = b.compare(ctx, "drain a backlog, jobs/s", 50_000, backlog)
		case "live":
			err = b.compare(ctx, "one job per transaction, jobs/s", 10_000, live)
		case "latency":
			err = b.compare(ctx, "idle commit to handler, p50 ms", 21, latency)
		case "memory":
			err = b.memory(ctx)
		default:
			return fmt.Errorf("unknown row %q", row)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", row, err)
		}
	}
	return nil
}

func (b *bench) scaled(jobs int) int { return max(int(float64(jobs)*b.scale), 5) }

// compare prints the medians of both contenders and of their ratio.
func (b *bench) compare(ctx context.Context, title string, jobs int, measure measurement) error {
	contenders := []opener{b.openOutbox, openRiver}
	var results [2][]float64
	var ratios []float64
	for rep := range max(b.reps, 1) {
		for turn := range contenders {
			i := (rep + turn) % len(contenders)
			result, err := b.trial(ctx, contenders[i], b.scaled(jobs), measure)
			if err != nil {
				return err
			}
			results[i] = append(results[i], result)
		}
		ratios = append(ratios, results[0][rep]/results[1][rep])
	}
	fmt.Printf("%-33s outbox %9.1f  river %9.1f  ratio %.2f\n", title, median(results[0]), median(results[1]), median(ratios))
	return nil
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
