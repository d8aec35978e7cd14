package amqp

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// worker is an engine that records its runs and events.
type worker struct {
	engine *core.Engine
	stop   context.CancelFunc
	ended  chan error

	mu       sync.Mutex
	attempts map[string][]int // by job id, of every run
	outcomes map[string][]core.Outcome
	events   map[core.EventKind]int
	states   []core.Status
	// successes are recorded in the handler, because a disconnect can suppress a settled job's
	// event.
	successes map[string]bool
}

// work starts an engine with one handler for every type. It is stopped with the
// test, unless it was before.
func (w *fixture) work(d core.Driver, b core.Binding, h core.Handler, adjust ...func(*core.EngineConfig)) *worker {
	w.Helper()
	k := &worker{ended: make(chan error, 1), attempts: map[string][]int{}, outcomes: map[string][]core.Outcome{}, events: map[core.EventKind]int{}, successes: map[string]bool{}}
	registry := core.NewRegistry()
	err := registry.Handle("*", func(ctx context.Context, j *core.Job) error {
		k.mu.Lock()
		k.attempts[j.ID] = append(k.attempts[j.ID], j.Attempt)
		k.mu.Unlock()
		err := h(ctx, j)
		if err == nil && ctx.Err() == nil { // the engine ignores a cancelled run's result
			k.mu.Lock()
			k.successes[j.ID] = true
			k.mu.Unlock()
		}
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
		Transport: "rabbit", Driver: d, Binding: b, Handlers: view, Timeout: time.Minute, ShutdownTimeout: 5 * time.Second,
		Retry:     core.RetryPolicy{Type: core.RetryFixed, MaxAttempts: 5, BaseDelay: 20 * time.Millisecond},
		Listeners: []core.Listener{k.listen}, Logger: slog.New(slog.DiscardHandler),
	}
	for _, f := range adjust {
		f(&config)
	}
	k.engine, err = core.NewEngine(config)
	if err != nil {
		w.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	k.stop = stop
	go func() { k.ended <- k.engine.Run(ctx) }()
	w.Cleanup(func() {
		k.engine.Abort()
		stop()
		select {
		case <-k.ended:
		case <-time.After(waitTimeout):
			w.Error("the engine has not stopped")
		}
	})
	return k
}

func (k *worker) listen(ev *core.Event) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.events[ev.Kind]++
	switch ev.Kind {
	case eventkind.Finished:
		if ev.Job != nil {
			k.outcomes[ev.Job.ID] = append(k.outcomes[ev.Job.ID], ev.Outcome)
		}
	case eventkind.Status:
		k.states = append(k.states, ev.Status)
	}
}

// finished is how many jobs have had an outcome.
func (k *worker) finished(want core.Outcome) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	n := 0
	for _, all := range k.outcomes {
		for _, got := range all {
			if got == want {
				n++
				break
			}
		}
	}
	return n
}

func (k *worker) saw(kind core.EventKind) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.events[kind]
}

func (k *worker) succeeded() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.successes)
}

func (k *worker) runs() map[string][]int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return maps.Clone(k.attempts)
}

// wasUnready reports whether the engine was ever not ready.
func (k *worker) wasUnready() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.states {
		if !s.Ready {
			return true
		}
	}
	return false
}
