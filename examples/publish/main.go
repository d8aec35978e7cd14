// Publish sends one job to a local Redis. examples/worker runs it.
package main

import (
	"context"
	"log"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/redis"
)

type order struct{ ID int }

// In your program, the publisher and the worker import this from one package.
var closeOrder = consumer.Define[order]("orders", "order.close")

func main() {
	driver, err := redis.Open("redis://localhost:6379", redis.Options{})
	if err != nil {
		log.Fatal(err)
	}
	client := consumer.NewClient(driver)
	id, err := closeOrder.Publish(context.Background(), client, order{ID: 7}, consumer.Delay(time.Second))
	client.Close()
	if err != nil {
		log.Fatal(err)
	}
	log.Println("published", id)
}
