// Command redis is the smallest worker on Redis.
package main

import (
	"context"
	"log"
	"os"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/redis"
)

type order struct{ ID int }

var closeOrder = consumer.Define[order]("orders", "order.close")

func main() {
	driver, err := redis.Open(os.Getenv("REDIS_URL"), redis.Options{})
	if err != nil {
		log.Fatal(err)
	}
	worker := consumer.NewWorker(driver, "orders")
	closeOrder.Handle(worker, func(_ context.Context, o order) error {
		log.Println("closing order", o.ID)
		return nil
	})
	log.Fatal(worker.Run(context.Background()))
}
