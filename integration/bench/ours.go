package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/shared/eventlog"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport/redis"
)

// oursBare is this project as the engine over its driver, with what every process
// has: a time limit, retries, dead letters, a lease.
func oursBare() contender {
	return contender{
		name:      bare,
		about:     "core.Engine over transport/redis, a typed handler, 2 min time limit",
		consume:   consumeEngine("redis", core.OrderingNone, redisDriver),
		publisher: oursPublisher(redisDriver),
		feeder:    rawPublisher,
		held:      heldInLists,
	}
}

// oursFull is the same hosted by the process manager, as the stock binary does it.
func oursFull() contender {
	return contender{
		name:    full,
		about:   "processes.Manager with metrics and JSON logs from info up (one line a finished job at debug)",
		consume: consumeManaged,
		feeder:  rawPublisher,
		held:    heldInLists,
	}
}

// openDriver makes a family's driver.
type openDriver = func(addr string) (core.Driver, error)

func redisDriver(addr string) (core.Driver, error) {
	return redis.Open("redis://"+addr+"/0", redis.Options{})
}

const handlerTimeout = 2 * time.Minute

// retryPolicy tries again after a fixed delay.
func retryPolicy(w worker) core.RetryPolicy {
	return core.RetryPolicy{Type: core.RetryFixed, BaseDelay: w.retryDelay}.WithDefaults()
}

func register(w worker) (*core.Registry, error) {
	registry := core.NewRegistry()
	return registry, core.Handle(registry, jobType, w.handle)
}

// consumeEngine runs the engine over a driver.
func consumeEngine(transport string, ordering core.Ordering, open openDriver) func(context.Context, string, worker) (func() error, error) {
	return func(ctx context.Context, addr string, w worker) (func() error, error) {
		binding := core.Binding{Process: "bench", Queue: queueOf(addr), Concurrency: w.concurrency, Ordering: ordering, RetryOrderIsAssumed: ordering != core.OrderingNone}
		return startEngine(ctx, addr, w, transport, open, binding)
	}
}

func startEngine(ctx context.Context, addr string, w worker, transport string, open openDriver, binding core.Binding) (stop func() error, err error) {
	registry, err := register(w)
	if err != nil {
		return nil, err
	}
	view, err := registry.View(nil)
	if err != nil {
		return nil, err
	}
	driver, err := open(addr)
	if err != nil {
		return nil, err
	}
	engine, err := core.NewEngine(core.EngineConfig{
		Transport: transport, Driver: driver, Handlers: view, Binding: binding, Retry: retryPolicy(w), Timeout: handlerTimeout,
	})
	if err != nil {
		return nil, err
	}
	return background(ctx, engine.Run, func() error { return driver.Close(context.Background()) }), nil
}

func consumeManaged(ctx context.Context, addr string, w worker) (func() error, error) {
	registry, err := register(w)
	if err != nil {
		return nil, err
	}
	driver, err := redisDriver(addr)
	if err != nil {
		return nil, err
	}
	logger := slog.New(slog.NewJSONHandler(io.Discard, nil))
	exporter := metrics.New()
	manager, err := processes.New(
		[]processes.Spec{{
			Name: "bench", Transport: "redis", Queue: queue, Concurrency: w.concurrency,
			Retry: retryPolicy(w), HandlerTimeout: handlerTimeout,
		}},
		processes.Options{
			Endpoints: []processes.Endpoint{{Name: "redis", URL: "redis://" + addr + "/0"}},
			Resources: oneDriver{driver},
			Registry:  registry,
			Listeners: []core.Listener{exporter.Listener(), eventlog.Listener(logger, func(string) bool { return false })},
			Logger:    logger,
		})
	if err != nil {
		return nil, err
	}
	return background(ctx, manager.Run, func() error { return driver.Close(context.WithoutCancel(ctx)) }), nil
}

// oneDriver is processes.Resources with the same driver for every endpoint.
type oneDriver struct{ driver core.Driver }

func (r oneDriver) Driver(processes.Endpoint) (core.Driver, error) { return r.driver, nil }
func (oneDriver) DeadSink(processes.Spec) (core.DeadSink, error)   { return nil, nil }

// background starts run; the returned stop ends it, waits and calls after.
func background(ctx context.Context, run func(context.Context) error, after func() error) func() error {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	return func() error {
		cancel()
		return errors.Join(<-ended, after())
	}
}

// declare makes what a driver needs to publish and to consume.
func declare(ctx context.Context, driver core.Driver, queue string) error {
	port, err := driver.OpenPublisher(ctx, core.Binding{Process: "bench", Queue: queue})
	if err != nil {
		return err
	}
	return errors.Join(port.Close(ctx), driver.Close(ctx))
}

// oursPublisher publishes through core.Publisher.
func oursPublisher(open openDriver) connectPublisher {
	return func(ctx context.Context, addr string) (publish, error) {
		driver, err := open(addr)
		if err != nil {
			return nil, err
		}
		port, err := driver.OpenPublisher(ctx, core.Binding{Process: "bench", Queue: queueOf(addr)})
		if err != nil {
			return nil, err
		}
		publisher := core.NewPublisher(port, core.PublisherConfig{})
		return func(batch []orderPaid) error {
			jobs := make([]core.Outgoing, len(batch))
			for i, payload := range batch {
				job, err := core.NewJob(jobType, payload)
				if err != nil {
					return err
				}
				jobs[i].Job = job
			}
			return errors.Join(publisher.PublishBatch(context.Background(), jobs)...)
		}, nil
	}
}
