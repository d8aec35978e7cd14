package consumer_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/metrics"
)

func closeNothing(context.Context, Order) error { return nil }

func TestWorkersUseTheCallersLoggerAndRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs bytes.Buffer
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
		options := []consumer.Option{consumer.WithLogger(slog.New(slog.NewTextHandler(&logs, nil))), metrics.WithMetrics(registry)}
		driver := drivertest.NewMemory(drivertest.Shape{}).Open()
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		for _, job := range []consumer.Definition[Order]{CloseOrder, SendReceipt} {
			worker := consumer.NewWorker(driver, job.Queue(), options...)
			job.Handle(worker, func(context.Context, Order) error { return io.EOF })
			if _, err := job.Publish(ctx, worker.Client(), Order{7}, consumer.Attempts(4)); err != nil || worker.Ready() == nil {
				t.Errorf("before Run: Publish gave %v, Ready gave %v", err, worker.Ready())
			}
			running.Go(func() {
				if err := worker.Run(ctx); err != nil || worker.Run(ctx) == nil {
					t.Errorf("Run = %v, or a second Run succeeded", err)
				}
			})
			time.Sleep(time.Minute)
			if err := worker.Ready(); err != nil {
				t.Error(err)
			}
		}
		if runs := finishedRuns(t, registry); runs != 2*4 {
			t.Errorf("%v runs, want 4 of each job", runs)
		}
		stop()
		running.Wait()
		if strings.Count(logs.String(), "job.dead") != 2 || finishedRuns(t, registry) != 0 {
			t.Errorf("stopped workers export %v runs; logs:\n%s", finishedRuns(t, registry), &logs)
		}
	})
}

func finishedRuns(t *testing.T, metrics prometheus.Gatherer) (sum float64) {
	families, err := metrics.Gather()
	if err != nil {
		t.Error(err)
	}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			if family.GetName() == "consumer_jobs_total" {
				sum += metric.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func TestRunReportsMistakesInTheSetup(t *testing.T) {
	for want, c := range map[string]struct {
		queue    string
		handlers int
		config   consumer.QueueConfig
	}{
		"has no handlers":   {queue: "orders"},
		`for "order.close"`: {queue: "orders", handlers: 2},
		"a queue":           {handlers: 1},
		"Concurrency is -1": {"orders", 1, consumer.QueueConfig{Concurrency: -1}},
	} {
		worker := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), c.queue, consumer.WithQueue("orders", c.config))
		for range c.handlers {
			CloseOrder.Handle(worker, closeNothing)
		}
		if err := worker.Run(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
