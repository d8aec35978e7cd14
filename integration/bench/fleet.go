package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core/drivertest"
)

const simulatedHost = "simulated hosts"

// fleetFamily measures how the overview of hosts grows with their number. Concurrency is that number.
func fleetFamily() family {
	const few, many, took = "overview of 20 hosts", "overview of 200 hosts", "overview_ms"
	return family{
		name: "fleet", start: startRedis, probe: probeRedis, limit: simulatedHost,
		contenders: []contender{{name: simulatedHost, about: "idle workers in one OS process that report to one Redis", consume: startSimulatedHost}},
		rows: []row{
			{trial{Row: few, Kind: "hosts", Concurrency: 20}, []string{simulatedHost}},
			{trial{Row: many, Kind: "hosts", Concurrency: 200}, []string{simulatedHost}},
		},
		summary: []headline{{label: "overview of 20 hosts, ms", row: few, value: took}, {label: "overview of 200 hosts, ms", row: many, value: took}},
	}
}

// startSimulatedHost runs a worker on a broker in its own memory, with Redis as the state store.
func startSimulatedHost(ctx context.Context, addr string, w worker) (func() error, error) {
	store, err := redisDriver(addr)
	if err != nil {
		return nil, err
	}
	host := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), queue,
		consumer.WithState(store, ""), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	consumer.Handle(host, jobType, w.handle)
	return background(ctx, host.Run, func() error { return store.Close(ctx) }), nil
}

// hostsOverview takes the median time of Client.Hosts once all hosts report.
func hostsOverview(ctx context.Context, env environment, t trial, c contender) (v values, err error) {
	for range t.Concurrency {
		stop, startErr := c.start(ctx, env.addr, t, func(context.Context, orderPaid) error { return nil })
		if startErr != nil {
			return nil, startErr
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	driver, err := redisDriver(env.addr)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, driver.Close(ctx)) }()
	client := consumer.NewClient(driver)
	defer client.Close()
	var millis []float64
	for len(millis) < 300 {
		begin := time.Now()
		fleet, err := client.Hosts(ctx)
		if err != nil {
			return nil, fmt.Errorf("list %d hosts: %w", t.Concurrency, err)
		}
		if len(fleet.Hosts) == t.Concurrency {
			millis = append(millis, time.Since(begin).Seconds()*1000)
		}
	}
	slices.Sort(millis)
	return values{"overview_ms": millis[len(millis)/2]}, nil
}
