package simulation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
)

// ageless reports no age of the oldest job, like RabbitMQ.
type ageless struct{ *drivertest.MemoryDriver }

func (d ageless) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	stats, err := d.MemoryDriver.Inspect(ctx, b)
	stats.OldestSeconds = nil
	return stats, err
}

// keepBusy starts a host, and keeps a backlog of jobs in p that take 4 s each.
func (s *simulation) keepBusy(driver core.Driver, backlog int) {
	publish := func(ctx context.Context) error {
		job := &core.Job{ID: jobid.New(), Type: "busy", Attempt: 1}
		job.SetCreated(time.Now())
		return errors.Join(s.client.Publishers.Publish(ctx, "p", []core.Outgoing{{Job: job}})...)
	}
	for range backlog {
		testenv.Must(s.T, publish(s.T.Context()))
	}
	registry := core.NewRegistry()
	testenv.Must(s.T, registry.Handle("do.*", s.handle))
	testenv.Must(s.T, registry.Handle("busy", func(ctx context.Context, _ *core.Job) error {
		wait.Sleep(ctx, 4*time.Second)
		return publish(ctx)
	}))
	s.Start(sim.Program{Registry: registry, Drivers: map[string]core.Driver{"p": s.p.Open(), "q": driver}})
}

func TestQueueThatIsNeverEmpty(t *testing.T) {
	testenv.Full(t)
	for name, open := range map[string]func(*drivertest.Memory) core.Driver{
		"with an age":    func(m *drivertest.Memory) core.Driver { return m.Open() },
		"without an age": func(m *drivertest.Memory) core.Driver { return ageless{m.Open()} },
	} {
		simulate(t, "a lost step is found "+name, "concurrency: 1\n    priority: levels", func(_ *testing.T, s *simulation) {
			s.reconfigure("transport: p", "transport: q")
			s.submit("a ok")
			s.q.Purge("p", 0)
			s.keepBusy(open(s.q), 15)
			s.after(10*time.Minute, model.Succeeded, "a")
		}, wired.Named("fleet")...)
		simulate(t, "a step behind a backlog is not lost "+name, "concurrency: 1", func(t *testing.T, s *simulation) {
			s.reconfigure("transport: p", "transport: q")
			s.keepBusy(open(s.q), 150)
			s.submit("a ok")
			s.after(11*time.Minute, model.Succeeded, "a")
			if strings.Contains(s.Log.String(), "step_lost") {
				t.Error("the step was published again")
			}
		}, wired.Named("fleet")...)
	}
}
