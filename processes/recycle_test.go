package processes

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
)

// newLongJob returns a manager whose queue has a one-hour job and 60 short ones. started
// counts the starts of the long job.
func newLongJob(t *testing.T, recycle Recycle, listeners ...core.Listener) (m *Manager, broker *drivertest.Memory, started *atomic.Int32) {
	t.Helper()
	broker, started = drivertest.NewMemory(drivertest.Republishing()), new(atomic.Int32)
	broker.Push("q", []byte(`{"jobId":"long","jobType":"long","payload":{}}`))
	for i := range 60 {
		broker.Push("q", fmt.Appendf(nil, `{"jobId":"short-%d","jobType":"short","payload":{}}`, i))
	}
	registry := core.NewRegistry()
	work := func(d time.Duration, count *atomic.Int32) core.Handler {
		return func(ctx context.Context, _ *core.Job) error {
			count.Add(1)
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(d):
				return nil
			}
		}
	}
	if err := registry.Handle("long", work(time.Hour, started)); err != nil {
		t.Fatal(err)
	}
	if err := registry.Handle("short", work(time.Second, new(atomic.Int32))); err != nil {
		t.Fatal(err)
	}
	spec := Spec{
		Name: "p", Transport: "m", Queue: "q", Concurrency: 2, Recycle: recycle,
		HandlerTimeout: 2 * time.Hour, ShutdownTimeout: 2 * time.Second,
	}
	m, err := New([]Spec{spec}, Options{
		Endpoints: []Endpoint{{Name: "m", URL: "memory://"}},
		Resources: oneDriver{broker.Open()},
		Registry:  registry, Listeners: listeners, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return m, broker, started
}

func TestRecyclingWaitsForALongJobButShutdownDoesNot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		stopAfter time.Duration
		back      bool          // the long job is requeued
		takes     time.Duration // duration of the shutdown
	}{
		"a recycle": {2 * time.Hour, false, 0},
		"a stop":    {time.Minute, true, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m, broker, started := newLongJob(t, Recycle{Jobs: 5})
				ctx, stop := context.WithCancel(t.Context())
				ended := make(chan error, 1)
				go func() { ended <- m.Run(ctx) }()
				time.Sleep(c.stopAfter)
				if s := m.Status()[0]; !s.Ready || s.Restarts != 0 {
					t.Errorf("it is %+v", s)
				}
				begin := time.Now()
				stop()
				if err := <-ended; err != nil || time.Since(begin) != c.takes {
					t.Errorf("the stop took %v, want %v, and gave %v", time.Since(begin), c.takes, err)
				}
				if n := started.Load(); n != 1 {
					t.Errorf("the long job was started %d times", n)
				}
				if left := broker.Held("q").IDs(); slices.Contains(left, "long") != c.back {
					t.Errorf("the broker has %v", left)
				}
			})
		})
	}
}

func TestChildWindDownInterruptsNoJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		commands, parentEnd := io.Pipe()
		defer parentEnd.Close()
		parent := newSender[command](parentEnd)
		go func() { _ = parent.send(&command{Op: opSetup}) }()
		link, err := Connect(commands, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		m, broker, started := newLongJob(t, Recycle{}, link.Listener())
		served := make(chan error, 1)
		go func() { served <- link.Serve(t.Context(), m) }()
		if err := parent.send(&command{Op: opOverride}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second / 2)
		if err := parent.send(&command{Op: opWindDown}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if s := m.Status()[0]; !s.Ready {
			t.Errorf("it is %+v", s)
		}
		if err := <-served; err != nil {
			t.Errorf("it ended with %v", err)
		}
		if left := len(broker.Held("q").IDs()); started.Load() != 1 || left != 59 {
			t.Errorf("the long job was started %d times, %d jobs are left", started.Load(), left)
		}
	})
}
