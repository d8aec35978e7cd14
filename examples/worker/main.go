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

type order struct{ ID int }

var closeOrder = consumer.Define[order]("orders", "order.close")

func main() {
	driver, err := redis.Open("redis://localhost:6379", redis.Options{})
	if err != nil {
		log.Fatal(err)
	}
	worker := consumer.NewWorker(driver, "orders")
	closeOrder.Handle(worker, func(_ context.Context, o order) error {
		log.Println("closing order", o.ID)
		return nil // an error retries the job, for days
	})
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
