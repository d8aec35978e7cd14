package consumer_test

import (
	"context"
	"fmt"
	"log"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

func ExampleClient_Wait() {
	ctx, stop := context.WithCancel(context.Background())
	driver, err := embedded.New(redis.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = driver.Close(ctx) }()

	add := consumer.Define[[2]int]("math", "add")
	worker := consumer.NewWorker(driver, "math")
	add.Handle(worker, func(ctx context.Context, terms [2]int) error {
		return consumer.SetResult(ctx, terms[0]+terms[1])
	})
	stopped := make(chan error)
	go func() { stopped <- worker.Run(ctx) }()

	var sum int
	id, err := add.Publish(ctx, worker.Client(), [2]int{2, 3})
	if err == nil {
		err = worker.Client().Wait(ctx, id, &sum)
	}
	stop()
	fmt.Println(sum, err, <-stopped)
	// Output: 5 <nil> <nil>
}
