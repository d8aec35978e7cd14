package features

import (
	"context"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
)

func TestTheGuidesScheduleKeepsOneTickWaitingBehindABacklog(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../docs/guide/schedules.md")
	testenv.Must(t, err)
	sample := regexp.MustCompile(`(?s)schedules:\n  poll:\n.*?\n` + "```").Find(guide)
	wired.Run(t, func(t *testing.T, w *wired.World) {
		sim.SkipToPresent()
		broker := w.AddBroker("broker", shapes.Leased())
		w.Config = "transports: {broker: {url: 'memory://broker'}}\nstate: {store: memory}\ntracking: {store: memory}\n" +
			"processes: {orders: {transport: broker, queue: orders}}\n" + strings.TrimSuffix(string(sample), "```")
		w.Features = wired.Named("reconcile", "tracking", "unique", "schedules", "fleet")
		var runs atomic.Int64
		registry := core.NewRegistry()
		testenv.Must(t, registry.Handle("feed.poll", func(context.Context, *core.Job) error {
			runs.Add(1)
			return nil
		}))
		manager := w.Start(sim.Program{Registry: registry}).Manager()
		sim.Advance(5 * time.Second)

		testenv.Must(t, manager.Pause(t.Context(), "orders"))
		sim.Advance(10 * time.Minute)
		if waiting := broker.Held("orders").IDs(); len(waiting) != 1 {
			t.Errorf("these ticks wait: %v", waiting)
		}
		runs.Store(0)
		testenv.Must(t, manager.Resume(t.Context(), "orders"))
		sim.Advance(time.Minute)
		if runs.Load() != 7 {
			t.Errorf("want the tick that has waited and six new ones, got %d runs", runs.Load())
		}
		if w.Log.Count("level=WARN")+w.Log.Count("level=ERROR") > 0 {
			t.Errorf("the log has warnings:\n%s", &w.Log)
		}
	})
}
