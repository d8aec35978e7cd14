// Command order-timeout closes an unpaid order after 30 minutes, and cancels that job when
// the payment arrives. It places two orders, pays one and waits for the other to close.
//
//	go run ./examples/order-timeout -timeout=3s
//
// It uses an embedded Redis unless -redis names a server.
package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

func main() {
	url := flag.String("redis", "", "Redis URL; the default is an embedded server")
	timeout := flag.Duration("timeout", 30*time.Minute, "how long an order may stay unpaid")
	flag.Parse()
	slog.SetLogLoggerLevel(slog.LevelError)
	if err := run(context.Background(), *url, *timeout, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url string, timeout time.Duration, out io.Writer) error {
	if url == "" {
		server, err := embedded.New(redis.Options{})
		if err != nil {
			return err
		}
		defer func() { _ = server.Close(ctx) }()
		url = server.URL()
	}
	driver, err := redis.Open(url, redis.Options{})
	if err != nil {
		return err
	}
	rdb := driver.NewClient()
	worker := consumer.NewWorker(driver, closeOrder.Queue(),
		consumer.WithTracking(redis.NewTrackingStore(rdb, ""), tracking.Options{}))
	s := &shop{jobs: worker.Client(), timeout: timeout, log: log.New(out, "", 0)}
	closeOrder.Handle(worker, s.closeUnpaid)

	running, stop := context.WithCancel(ctx)
	stopped := make(chan error)
	go func() { stopped <- worker.Run(running) }()
	err = simulate(ctx, s)
	stop()
	return errors.Join(err, <-stopped, rdb.Close(), driver.Close(ctx))
}

func simulate(ctx context.Context, s *shop) error {
	paid, unpaid := order{ID: 1}, order{ID: 2}
	if err := errors.Join(s.place(ctx, paid), s.pay(ctx, paid), s.place(ctx, unpaid)); err != nil {
		return err
	}
	if err := s.jobs.Wait(ctx, unpaid.jobID(), nil); err != nil {
		return err
	}
	page, err := s.jobs.Jobs(ctx, tracking.Query{Type: closeOrder.Type(), Ascending: true})
	for _, job := range page.Jobs {
		s.log.Printf("job %s: %s, attempts: %d", job.ID, job.State, job.Attempt)
	}
	return err
}
