package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// steadyFamilies measure the README's worker at ordinary rates.
func steadyFamilies() []family {
	var all []family
	for _, f := range readmeFamilies() {
		f.name = strings.Replace(f.name, "readme-", "steady-", 1)
		f.contenders = slices.Clone(f.contenders)
		shape := trial{Queue: f.rows[0].Queue}
		rates := []int{300}
		switch f.limit {
		case asynqName:
			f.contenders[0] = asynqWithRetention()
		case riverName:
			f.contenders[0] = riverWithDefaults()
			f.contenders[2].held = unfinishedInTables
			rates = append(rates, 1000)
		case watermillSarama:
			shape.Partitions = 64 // watermill runs one job of each partition at a time.
		}
		f.limit = f.contenders[0].name
		f.rows = nil
		f.summary = nil
		for _, rate := range rates {
			f.addSteadyRow(shape, rate)
		}
		all = append(all, f)
	}
	return all
}

// addSteadyRow gives the worker twice the slots that its jobs of 50 to 150 ms fill on average.
func (f *family) addSteadyRow(t trial, rate int) {
	t.Row = fmt.Sprintf("%d jobs a second", rate)
	t.Kind = "steady"
	t.Rate = rate
	t.Concurrency = rate / 5
	t.Sleep = 50 * time.Millisecond
	t.Jitter = 100 * time.Millisecond
	t.Over = 6 * time.Second
	f.rows = append(f.rows, row{t, []string{f.limit, plainWorker, trackedWorker}})
	f.summary = append(f.summary,
		headline{label: t.Row + ": CPU for each job, µs", row: t.Row, value: "cpu_us_per_job"},
		headline{label: t.Row + ": publish to start, p50, ms", row: t.Row, value: "p50_ms"},
		headline{label: t.Row + ": publish to start, p99, ms", row: t.Row, value: "p99_ms"})
}

func unfinishedInTables(ctx context.Context, p probe) (int64, error) {
	return p.(*postgresProbe).count(ctx, "SELECT (SELECT count(*) FROM consumer_jobs) + count(*) FROM consumer_tracking_records WHERE state <> 'complete'")
}
