package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis"
)

const fixedWindowConfig = `
transports:
  redis: {url: "redis://%[1]s"}
state: {transport: redis}
processes:
  %[2]s:
    transport: redis
    queue: %[2]s
    concurrency: %[3]d
    rate_limit: {limit: 1000000, per: 1s, fixed_window: true}
`

// fixedWindow loads its worker from a file, because the Go API has no such setting.
func fixedWindow(name string) contender {
	c := featureSet{}.contender(name, "with a fixed window that never fills")
	c.consume = func(ctx context.Context, addr string, w worker) (func() error, error) {
		file, err := os.CreateTemp("", "consumer-*.yaml")
		if err != nil {
			return nil, err
		}
		remove := func() error { return os.Remove(file.Name()) }
		_, err = fmt.Fprintf(file, fixedWindowConfig, addr, queue, w.concurrency)
		err = errors.Join(err, file.Close())
		if err != nil {
			return nil, errors.Join(err, remove())
		}
		logger := slog.New(slog.NewJSONHandler(io.Discard, nil))
		host, err := consumer.LoadWorker(file.Name(), []transport.Transport{redis.Transport()}, consumer.WithLogger(logger))
		if err != nil {
			return nil, errors.Join(err, remove())
		}
		consumer.Handle(host, jobType, w.handle)
		return background(ctx, host.Run, remove), nil
	}
	return c
}
