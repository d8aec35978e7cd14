package workers

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/redis"
)

// BenchmarkHoarding runs 60 jobs of 1 s on one worker with four slots, and adds four
// such workers after 0.5 s. Ideally that takes 3.5 s, and the first worker runs 12 jobs.
// Run it with CONSUMER_TEST_FULL=1 and -benchtime=1x.
func BenchmarkHoarding(b *testing.B) {
	rabbit := testrabbit.Start(b, testrabbit.V3)
	for _, c := range []struct {
		name  string
		quick int
	}{{"fresh", 0}, {"after-quick-jobs", 3000}} {
		b.Run("Redis/"+c.name, func(b *testing.B) {
			url := testredis.Start(b).URL()
			for b.Loop() {
				scaleOut(b, c.quick, func() (core.Driver, error) { return redis.Open(url, redis.Options{}) })
			}
		})
		b.Run("RabbitMQ/"+c.name, func(b *testing.B) {
			url := rabbit.Vhost(b).URL
			for b.Loop() {
				scaleOut(b, c.quick, func() (core.Driver, error) { return amqp.Open(url, amqp.Options{}) })
			}
		})
	}
}

const slowJobs = 60

var binding = core.Binding{Process: "p", Queue: "q", Concurrency: 4, Logger: slog.New(slog.DiscardHandler)}

func scaleOut(b *testing.B, quick int, open func() (core.Driver, error)) {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	var started [5]atomic.Int64
	var finished atomic.Int64
	begin := sync.OnceValue(time.Now)
	for i := range started {
		driver, err := open()
		testenv.Must(b, err)
		engine := newEngine(b, driver, func(_ context.Context, job *core.Job) error {
			if job.Type == "slow" {
				begin()
				started[i].Add(1)
				time.Sleep(time.Second)
				finished.Add(1)
			}
			return nil
		})
		if i == 0 {
			fill(b, driver, quick)
		} else {
			poll(b, func() bool { return started[0].Load() > 0 })
			time.Sleep(time.Until(begin().Add(500 * time.Millisecond)))
		}
		workers.Go(func() {
			if err := errors.Join(engine.Run(ctx), driver.Close(b.Context())); err != nil {
				b.Error(err)
			}
		})
	}
	poll(b, func() bool { return finished.Load() >= slowJobs })
	b.ReportMetric(time.Since(begin()).Seconds()/3.5, "time/ideal")
	b.ReportMetric(float64(started[0].Load()), "first-worker-jobs")
}

func newEngine(b *testing.B, driver core.Driver, handler core.Handler) *core.Engine {
	registry := core.NewRegistry()
	testenv.Must(b, registry.Handle("*", handler))
	view, err := registry.View(nil)
	testenv.Must(b, err)
	engine, err := core.NewEngine(core.EngineConfig{Driver: driver, Binding: binding, Handlers: view})
	testenv.Must(b, err)
	return engine
}

// fill publishes the quick jobs and then the slow ones.
func fill(b *testing.B, driver core.Driver, quick int) {
	port, err := driver.OpenPublisher(b.Context(), binding)
	testenv.Must(b, err)
	jobs := make([]core.Outgoing, quick+slowJobs)
	for i := range jobs {
		jobs[i].Job = &core.Job{Type: "slow"}
		if i < quick {
			jobs[i].Job.Type = "quick"
		}
	}
	testenv.Must(b, errors.Join(core.NewPublisher(port, core.PublisherConfig{}).PublishBatch(b.Context(), jobs)...))
	testenv.Must(b, port.Close(b.Context()))
}
