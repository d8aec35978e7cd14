// Worker runs the jobs of examples/publish until it is interrupted.
package main

import (
	"context"
	"log"
	"os/signal"
	"syscall"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/redis"
)

type orderClose struct{ ID int }

func main() {
	driver, err := redis.Open("redis://localhost:6379", redis.Options{})
	if err != nil {
		log.Fatal(err)
	}
	worker := consumer.NewWorker(driver, "orders", consumer.Recommended())
	consumer.Handle(worker, "order.close", func(_ context.Context, order orderClose) error {
		log.Println("closing order", order.ID)
		return nil // an error retries the job, for days
	})
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
