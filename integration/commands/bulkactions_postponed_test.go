package commands

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/limits"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/ops/move"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// backlog is a process whose concurrency limit has postponed most of its jobs, on the virtual clock.
type backlog struct {
	t      *testing.T
	broker *drivertest.Memory
	client *wiring.Service
}

func (b backlog) publish(n int, delay time.Duration) {
	var jobs []core.Outgoing
	for range n {
		job, err := core.NewJob("job", nil)
		testenv.Must(b.t, err)
		testenv.Must(b.t, job.Meta.Set("tenantId", "acme"))
		jobs = append(jobs, core.Outgoing{Job: job, Delay: delay})
	}
	testenv.Must(b.t, errors.Join(b.client.Publishers.Publish(b.t.Context(), "p", jobs)...))
}

// figures returns the stats, and the postponed jobs that the limits list.
func (b backlog) figures() (stats core.QueueStats, postponed int) {
	stats, err := b.client.Queues.Stats(b.t.Context(), "p")
	testenv.Must(b.t, err)
	usage, err := limits.List(b.t.Context(), b.client.ForLimits(), limits.Query{Process: "p"})
	testenv.Must(b.t, err)
	for _, key := range usage[0].Keys {
		postponed += key.Postponed
	}
	return stats, postponed
}

func (b backlog) cancel() {
	jobs, err := manage.JobsOf(b.client.ForManage())
	testenv.Must(b.t, err)
	_, err = jobs.Apply(b.t.Context(), manage.ActionCancel, tracking.Selection{All: true}, tracking.ActionOptions{})
	testenv.Must(b.t, err)
}

func (b backlog) empty() {
	_, err := manage.Empty(b.t.Context(), b.client.ForManage(), "p", tracking.ActionOptions{})
	testenv.Must(b.t, err)
}

func (b backlog) move() {
	b.publish(1, time.Hour)
	port, err := b.client.Publishers.Port(b.t.Context(), "p")
	testenv.Must(b.t, err)
	// Another producer's envelope does not say that it is delayed.
	foreign := core.Message{Body: fmt.Appendf(nil, `{"jobType":"job","createdAt":%d}`, time.Now().Unix()), Delay: time.Hour}
	testenv.Must(b.t, errors.Join(port.Publish(b.t.Context(), []core.Message{foreign})...))
	report, err := move.Run(b.t.Context(), b.client.ForMove(), "p", "other", move.Options{})
	testenv.Must(b.t, err)
	if report.Delayed != 2 {
		b.t.Errorf("%d jobs arrive delayed, want only the 2 that no limit has postponed", report.Delayed)
	}
}

func (b backlog) purgeAtTheBroker() { b.broker.Purge("q", 1000) }

func TestPostponedBacklogThatIsGoneCountsNowhere(t *testing.T) {
	t.Parallel()
	const withRecords, byTenant = "tracking: {store: memory}\n", ", by: meta.tenantId"
	for name, c := range map[string]struct {
		sections, by string
		remove       func(backlog)
		delayed      int64 // are published afterwards
	}{
		"cancel":              {sections: withRecords, by: byTenant, remove: backlog.cancel, delayed: 100},
		"cancel without keys": {sections: withRecords, remove: backlog.cancel, delayed: 100},
		"empty with records":  {sections: withRecords, by: byTenant, remove: backlog.empty, delayed: 100},
		"empty":               {by: byTenant, remove: backlog.empty, delayed: 100},
		"move":                {by: byTenant, remove: backlog.move, delayed: 100},
		"purge":               {by: byTenant, remove: backlog.purgeAtTheBroker},
	} {
		t.Run(name, func(t *testing.T) {
			wired.RunOnEitherStore(t, func(t *testing.T, w *wired.World) {
				sim.SkipToPresent()
				time.Sleep(time.Millisecond)
				b := backlog{t: t, broker: w.AddBroker("broker", drivertest.Republishing())}
				w.Features = wired.Named("tracking", "concurrency_limit", "waiting")
				w.Config = c.sections + "transports: {broker: {url: 'memory://broker'}}\nstate: {store: memory}\nprocesses:\n" +
					"  p: {transport: broker, queue: q, concurrency_limit: {limit: 1" + c.by + "}}\n  other: {transport: broker, queue: other}\n"
				b.client = w.OpenForTest(sim.Program{Role: host.RoleClient})
				registry := core.NewRegistry()
				testenv.Must(b.t, registry.Handle("*", func(context.Context, *core.Job) error {
					time.Sleep(5 * time.Second)
					return nil
				}))
				b.publish(500, 0)
				worker := w.Start(sim.Program{Registry: registry})
				sim.Advance(30 * time.Second)
				if _, postponed := b.figures(); postponed < 200 && c.by != "" {
					t.Fatalf("only %d jobs are postponed", postponed)
				}
				worker.Stop()

				c.remove(b)
				b.publish(int(c.delayed), time.Hour)
				for range 2 {
					stats, postponed := b.figures()
					if postponed != 0 || stats.Waiting.Jobs != 0 || *stats.Ready != 0 || *stats.Delayed != c.delayed {
						t.Errorf("%d postponed, %d waiting, %d ready, %d delayed", postponed, stats.Waiting.Jobs, *stats.Ready, *stats.Delayed)
					}
					sim.Advance(time.Minute)
				}
			})
		})
	}
}
