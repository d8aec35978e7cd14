package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
)

const (
	// comparisonTime includes the build of the release. No pair of runs begins that would end later.
	comparisonTime = 14 * time.Minute
	// Every family gets fewestPairs. The remaining time goes to those that look worse.
	fewestPairs, mostPairs = 3, 15
)

// comparison is a family whose rows both commits measure, each with its own benchmark, schema and server.
type comparison struct {
	family     string
	rows       []string
	contenders []string
	values     []string

	release, current report
	pairs            int
	pairTime         time.Duration
}

func comparisons() []*comparison {
	drained := []string{sampleDrain}
	published := []string{sampleDrain, samplePublish}
	ordinary := []string{"300 jobs a second"}
	workers := []string{plainWorker, trackedWorker}
	rate := []string{"jobs_per_s"}
	cost := []string{"cpu_us_per_job", "p50_ms"}
	return []*comparison{
		{family: "readme-redis", rows: published, contenders: workers, values: rate},
		{family: "readme-postgres", rows: published, contenders: workers, values: rate},
		{family: "readme-amqp", rows: drained, contenders: []string{plainWorker}, values: rate},
		{family: "readme-kafka", rows: drained, contenders: []string{plainWorker}, values: []string{"jobs_per_s", "own_cpu_us_per_job"}},
		{family: "kafka", rows: []string{"enqueue 64"}, contenders: []string{bare}, values: rate},
		{family: "steady-redis", rows: ordinary, contenders: []string{trackedWorker}, values: cost},
		{family: "steady-postgres", rows: ordinary, contenders: []string{trackedWorker}, values: cost},
		{family: "redis", rows: []string{"latency"}, contenders: []string{bare}, values: []string{"p50_ms"}},
		{family: "postgres", rows: []string{"commit to start"}, contenders: []string{bare}, values: []string{"p50_ms"}},
	}
}

// compareWithRelease alternates runs of this tree and of a release, and fails if a figure has become worse.
func compareWithRelease(ctx context.Context, o options) error {
	deadline := time.Now().Add(comparisonTime)
	match, err := regexp.Compile(o.rows)
	if err != nil {
		return fmt.Errorf("-rows: %w", err)
	}
	all := slices.DeleteFunc(comparisons(), func(c *comparison) bool { return !match.MatchString(c.family) })
	if len(all) == 0 {
		return errors.New("-rows: no family matches")
	}
	scratch, err := os.MkdirTemp("", "bench-release-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	release := benchProgram{source: filepath.Join(o.against, "integration", "bench"), path: filepath.Join(scratch, "release")}
	current := benchProgram{source: ".", path: filepath.Join(scratch, "current")}
	if err := errors.Join(release.build(ctx), current.build(ctx)); err != nil {
		return err
	}
	for range mostPairs {
		for _, c := range all {
			if !c.needsPair() || time.Until(deadline) < c.pairTime {
				continue
			}
			if err := c.runPair(ctx, release, current); err != nil {
				return err
			}
		}
	}
	return printChanges(all, o.markdown)
}

func (c *comparison) needsPair() bool {
	return c.pairs < fewestPairs || slices.ContainsFunc(c.changes(), change.looksWorse)
}

// runPair lets the commits take turns to be first.
func (c *comparison) runPair(ctx context.Context, release, current benchProgram) error {
	began := time.Now()
	runs := []func() error{
		func() error { return release.measure(ctx, c, &c.release) },
		func() error { return current.measure(ctx, c, &c.current) },
	}
	if c.pairs%2 == 1 {
		slices.Reverse(runs)
	}
	for _, run := range runs {
		if err := run(); err != nil {
			return err
		}
	}
	c.pairs++
	c.pairTime = time.Since(began)
	log.Printf("%s: pair %d took %s", c.family, c.pairs, c.pairTime.Round(time.Second))
	return nil
}

func (c *comparison) changes() (all []change) {
	for _, row := range c.rows {
		for _, who := range c.contenders {
			for _, value := range c.values {
				all = append(all, change{
					row: row, contender: who, value: value,
					before: c.release.series(row, who, value), after: c.current.series(row, who, value),
				})
			}
		}
	}
	return all
}

func printChanges(all []*comparison, markdown bool) error {
	t := newTable(table.Row{"family", "row", "contender", "value", "release", "now", "ratio", "pairs", "verdict"})
	failed := 0
	for _, c := range all {
		for _, figure := range c.changes() {
			verdict := figure.verdict()
			if verdict == verdictWorse || verdict == verdictMissing {
				failed++
			}
			t.AppendRow(table.Row{
				c.family, figure.row, figure.contender, figure.value, number(median(figure.before)), number(median(figure.after)),
				number(median(ratios(figure.after, figure.before))), c.pairs, verdict,
			})
		}
	}
	printTable(os.Stdout, t, markdown)
	if failed > 0 {
		return fmt.Errorf("%d figures are worse than the release's, or missing", failed)
	}
	return nil
}
