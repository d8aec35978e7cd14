// Command service is a worker without a config file, on the release that it is built against.
// It publishes a job that dies. Its argument is the URL of a Redis or a migrated PostgreSQL.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/postgres"
	"github.com/goconsumer/consumer/transport/redis"
)

var closeOrder = consumer.Define[[]int]("orders", "order.close")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	driver, err := open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	keyed := consumer.WithQueue("orders", consumer.QueueConfig{Ordering: consumer.OrderingKey})
	worker := consumer.NewWorker(driver, "orders", consumer.Recommended(), consumer.Consume("archive"), keyed)
	closeOrder.Handle(worker, func(context.Context, []int) error { return consumer.Fail(errors.New("the gateway refuses")) })
	if _, err := closeOrder.Publish(ctx, worker.Client(), []int{7}, consumer.ID("order-7"), consumer.Key("customer-1")); err != nil {
		log.Fatal(err)
	}
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

func open(url string) (core.Driver, error) {
	if strings.HasPrefix(url, "redis") {
		return redis.Open(url, redis.Options{})
	}
	return postgres.Open(url, postgres.Options{})
}
