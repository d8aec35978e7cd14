// Package everyoutcome is a smoke test for embedded brokers that runs jobs of every
// outcome.
package everyoutcome

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

const jobsPerType = 20

// Driver is a core.Driver that reports queue statistics.
type Driver interface {
	core.Driver
	core.Inspector
}

// Run publishes and consumes jobs, checks their outcomes, closes d and returns the final queue
// statistics. It overrides the process, queue, concurrency and logger of b.
func Run(t *testing.T, d Driver, b core.Binding) core.QueueStats {
	t.Helper()
	b.Process = "demo"
	b.Queue = "demo"
	b.Concurrency = 4
	b.Logger = slog.New(slog.DiscardHandler)
	publish(t, d, b)
	want := map[string]int{
		"ok success": jobsPerType, "retry requeued": 2 * jobsPerType, "retry success": jobsPerType, "fail dead": jobsPerType,
		"discard discarded": jobsPerType, "defer deferred": jobsPerType, "defer success": jobsPerType,
	}
	outcomes := consume(t, d, b)
	for what, n := range want {
		if outcomes[what] != n {
			t.Errorf("%s: %d, want %d", what, outcomes[what], n)
		}
	}
	left, err := d.Inspect(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	if *left.Ready != 0 || *left.Delayed != 0 || *left.Dead != jobsPerType {
		t.Errorf("left: ready %d, delayed %d, dead %d", *left.Ready, *left.Delayed, *left.Dead)
	}
	if err := d.Close(t.Context()); err != nil {
		t.Error(err)
	}
	return left
}

func publish(t *testing.T, d Driver, b core.Binding) {
	t.Helper()
	port, err := d.OpenPublisher(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	publisher := core.NewPublisher(port, core.PublisherConfig{})
	for i := range jobsPerType {
		for kind := range handlers() {
			job, err := core.NewJob(kind, map[string]int{"n": i})
			if err != nil {
				t.Fatal(err)
			}
			if err := job.Meta.Set("priority", core.Priorities()[i%5].String()); err != nil {
				t.Fatal(err)
			}
			if err := publisher.PublishAfter(t.Context(), job, time.Duration(i%2)*20*time.Millisecond); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := publisher.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func handlers() map[string]core.Handler {
	return map[string]core.Handler{
		"ok":      func(context.Context, *core.Job) error { return nil },
		"fail":    func(context.Context, *core.Job) error { return core.Fail(nil) },
		"discard": func(context.Context, *core.Job) error { return core.Discard(nil) },
		"retry": func(_ context.Context, j *core.Job) error {
			if j.Attempt < 3 {
				return core.RetryAfter(5*time.Millisecond, nil)
			}
			return nil
		},
		"defer": func(_ context.Context, j *core.Job) error {
			if j.Meta.Deferred() == 0 {
				return core.DeferAfter(5*time.Millisecond, nil)
			}
			return nil
		},
	}
}

// consume runs all jobs to completion and returns counts keyed by "type outcome".
func consume(t *testing.T, d Driver, b core.Binding) map[string]int {
	t.Helper()
	registry := core.NewRegistry()
	for kind, h := range handlers() {
		if err := registry.Handle(kind, h); err != nil {
			t.Fatal(err)
		}
	}
	view, err := registry.View(nil)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	outcomes := map[string]int{}
	var left atomic.Int64
	left.Store(int64(len(handlers()) * jobsPerType))
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	engine, err := core.NewEngine(core.EngineConfig{
		Transport: "dev", Driver: d, Binding: b, Handlers: view, Retry: core.DefaultRetryPolicy(), ShutdownTimeout: 5 * time.Second,
		Listeners: []core.Listener{func(e *core.Event) {
			if e.Kind != eventkind.Finished {
				return
			}
			mu.Lock()
			outcomes[fmt.Sprintf("%s %s", e.Type, e.Outcome)]++
			mu.Unlock()
			switch e.Outcome {
			case core.OutcomeSuccess, core.OutcomeDead, core.OutcomeDiscarded:
				if left.Add(-1) == 0 {
					stop()
				}
			}
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := engine.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return outcomes
}
