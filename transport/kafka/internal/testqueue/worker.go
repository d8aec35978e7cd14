package testqueue

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
)

// Worker is an engine on its own driver that records the runs of its handler.
type Worker struct {
	Engine *core.Engine
	Proxy  *testkafka.Proxy
	cancel context.CancelFunc
	wait   func() error

	mu   sync.Mutex
	runs map[string][]Run
}

// Run is one run of a handler.
type Run struct {
	Start, End time.Time
	Cause      error // why it was cancelled
}

// StartWorker starts an engine with one handler for all job types. It stops when the test ends.
func (q *Queue) StartWorker(h core.Handler, adjust ...func(*core.EngineConfig)) *Worker {
	q.Helper()
	d, proxy := NewDriver(q, q.Server, q.Options)
	w := &Worker{Proxy: proxy, runs: map[string][]Run{}}
	registry := core.NewRegistry()
	err := registry.Handle("*", func(ctx context.Context, j *core.Job) error {
		run := Run{Start: time.Now()}
		err := h(ctx, j)
		run.End = time.Now()
		run.Cause = context.Cause(ctx)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.runs[j.ID] = append(w.runs[j.ID], run)
		return err
	})
	if err != nil {
		q.Fatal(err)
	}
	view, err := registry.View(nil)
	if err != nil {
		q.Fatal(err)
	}
	config := core.EngineConfig{
		Transport: "kafka", Driver: d, Binding: q.Binding(), Decoder: q.Decoder, Handlers: view, ShutdownTimeout: time.Second,
		Retry:  core.RetryPolicy{Type: core.RetryFixed, MaxAttempts: 5, BaseDelay: 20 * time.Millisecond},
		Logger: slog.New(slog.NewTextHandler(q.Logs, nil)),
	}
	for _, f := range adjust {
		f(&config)
	}
	w.Engine, err = core.NewEngine(config)
	if err != nil {
		q.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(q.Context()))
	result := make(chan error, 1)
	w.cancel = cancel
	w.wait = sync.OnceValue(func() error { return <-result })
	go func() { result <- w.Engine.Run(ctx) }()
	q.Cleanup(func() {
		cancel()
		w.Engine.Abort()
		w.wait()
	})
	return w
}

// Stop shuts the engine down gracefully.
func (w *Worker) Stop() error {
	w.cancel()
	return w.wait()
}

// Runs returns the completed runs of a job.
func (w *Worker) Runs(id string) []Run {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.runs[id]
}

// Count returns the number of completed runs.
func (w *Worker) Count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for _, runs := range w.runs {
		n += len(runs)
	}
	return n
}

// Succeed is a handler that does nothing.
func Succeed(context.Context, *core.Job) error { return nil }

// Fail is a handler that asks for a retry.
func Fail(context.Context, *core.Job) error { return errors.New("busy") }
