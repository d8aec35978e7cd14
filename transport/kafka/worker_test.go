package kafka

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
)

// worker is an engine over a driver of its own, and when its handler ran.
type worker struct {
	engine *core.Engine
	proxy  *testkafka.Proxy
	stop   context.CancelFunc
	ended  chan error

	mu   sync.Mutex
	runs map[string][]execution
}

// execution is one run of a handler.
type execution struct {
	attempt    int
	start, end time.Time
	cause      error // why it was cancelled
}

// work starts an engine with one handler for every type. It is stopped with the test.
func (w *world) work(h core.Handler, adjust ...func(*core.EngineConfig)) *worker {
	w.Helper()
	d, proxy := openDriver(w, w.server, w.options)
	k := &worker{proxy: proxy, ended: make(chan error, 1), runs: map[string][]execution{}}
	registry := core.NewRegistry()
	err := registry.Handle("*", func(ctx context.Context, j *core.Job) error {
		x := execution{attempt: j.Attempt, start: time.Now()}
		err := h(ctx, j)
		x.end, x.cause = time.Now(), context.Cause(ctx)
		k.mu.Lock()
		defer k.mu.Unlock()
		k.runs[j.ID] = append(k.runs[j.ID], x)
		return err
	})
	if err != nil {
		w.Fatal(err)
	}
	view, err := registry.View(nil)
	if err != nil {
		w.Fatal(err)
	}
	config := core.EngineConfig{
		Transport: "kafka", Driver: d, Binding: w.binding(), Handlers: view, ShutdownTimeout: time.Second,
		Retry:  core.RetryPolicy{Type: core.RetryFixed, MaxAttempts: 5, BaseDelay: 20 * time.Millisecond},
		Logger: slog.New(slog.NewTextHandler(w.log, nil)),
	}
	for _, f := range adjust {
		f(&config)
	}
	if k.engine, err = core.NewEngine(config); err != nil {
		w.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(w.Context()))
	k.stop = stop
	go func() { k.ended <- k.engine.Run(ctx) }()
	w.Cleanup(func() {
		stop()
		k.engine.Abort()
		<-k.ended
	})
	return k
}

// of are the runs of a job that have ended.
func (k *worker) of(id string) []execution {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.runs[id]
}

func (k *worker) count() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	n := 0
	for _, runs := range k.runs {
		n += len(runs)
	}
	return n
}

func succeed(context.Context, *core.Job) error { return nil }
