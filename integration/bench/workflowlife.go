package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/wiring"
)

// workflowLife times a large workflow, and finds the longest Redis command in each phase of its life.
func workflowLife(ctx context.Context, env environment, t trial, _ contender) (v values, err error) {
	retention := 3*time.Second + time.Duration(t.Jobs)*100*time.Microsecond // outlasts the graph read
	r, err := startWorkflowRunner(ctx, env.addr, t, retention)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.stop()) }()
	rdb := env.probe.(*redisProbe).rdb
	var id string
	for _, phase := range []struct {
		name string
		run  func() error
	}{
		{"run", func() (err error) {
			var took time.Duration
			id, took, err = r.run(ctx, t.steps())
			v = workflowValues(t, took)
			v["peak_rss_mib"] = peakRSS()
			return err
		}},
		{"graph", func() error { return r.readGraph(ctx, id, t.steps()) }},
		{"delete", func() error { return awaitNoKey(ctx, rdb, "*{workflows}*") }},
		{"retry", func() error { return r.cancelAndRetry(ctx, t.steps()) }},
	} {
		longest, err := longestCommand(ctx, rdb, phase.run)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", phase.name, err)
		}
		v["longest_"+phase.name+"_ms"] = longest.Seconds() * 1000
	}
	return v, nil
}

// readGraph does the work of the dashboard's graph route.
func (r *workflowRunner) readGraph(ctx context.Context, id string, n int) error {
	service, err := wiring.ServiceOf(r.client)
	if err != nil {
		return err
	}
	workflows, err := service.Workflows.Ready()
	if err != nil {
		return err
	}
	graph, err := workflows.Read.Graph(ctx, id)
	drawn := 0
	for _, node := range graph.Nodes {
		drawn += node.Counts.Total
	}
	if err == nil && drawn != n {
		err = fmt.Errorf("the graph has %d of %d steps", drawn, n)
	}
	return err
}

// cancelAndRetry cancels a new workflow before any step has finished, and retries it to its end.
func (r *workflowRunner) cancelAndRetry(ctx context.Context, n int) error {
	r.retention = time.Hour
	id, err := r.submit(ctx, n, gatedType)
	if err != nil {
		return err
	}
	if err := r.client.CancelWorkflow(ctx, id); err != nil {
		return err
	}
	if status, err := r.client.WaitWorkflow(ctx, id); status.State != consumer.WorkflowCancelled {
		return errors.Join(err, fmt.Errorf("a cancelled workflow is %+v", status))
	}
	close(r.gate)
	if err := r.client.RetryWorkflow(ctx, id); err != nil {
		return err
	}
	return r.awaitSuccess(ctx, id, n)
}

func awaitNoKey(ctx context.Context, rdb *redis.Client, pattern string) error {
	for {
		scan := rdb.Scan(ctx, 0, pattern, 100).Iterator()
		var left string
		for left = range scan.Vals(ctx) {
			break
		}
		if left == "" {
			return scan.Err()
		}
		if err := sleep(ctx, 200*time.Millisecond); err != nil {
			return fmt.Errorf("key %s is left: %w", left, err)
		}
	}
}

// longestCommand returns the longest SLOWLOG entry during work, or the threshold if there is none.
func longestCommand(ctx context.Context, rdb *redis.Client, work func() error) (time.Duration, error) {
	const threshold = time.Millisecond
	const capacity = int64(trialLimit / threshold) // no entry is dropped
	err := errors.Join(
		rdb.ConfigSet(ctx, "slowlog-log-slower-than", strconv.FormatInt(threshold.Microseconds(), 10)).Err(),
		rdb.ConfigSet(ctx, "slowlog-max-len", strconv.FormatInt(capacity, 10)).Err(),
		rdb.Do(ctx, "slowlog", "reset").Err(),
	)
	if err == nil {
		err = work()
	}
	if err != nil {
		return 0, err
	}
	entries, err := rdb.SlowLogGet(ctx, capacity).Result()
	longest := threshold
	for _, entry := range entries {
		if !strings.EqualFold(entry.Args[0], "slowlog") {
			longest = max(longest, entry.Duration)
		}
	}
	return longest, err
}
