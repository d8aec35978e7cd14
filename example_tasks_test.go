package consumer_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

// newExampleWorker returns a worker on an embedded Redis, and a function that starts it. That function
// returns another, which stops the worker.
func newExampleWorker() (worker *consumer.Worker, start func() (stop func())) {
	driver, err := embedded.New(redis.Options{})
	check(err)
	worker = consumer.NewWorker(driver, "orders")
	return worker, func() func() {
		ctx, cancel := context.WithCancel(context.Background())
		stopped := make(chan error)
		go func() { stopped <- worker.Run(ctx) }()
		return func() {
			cancel()
			check(<-stopped)
			check(driver.Close(context.Background()))
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// A job that cannot go on yet keeps its attempt.
func ExampleDeferAfter() {
	ctx := context.Background()
	worker, start := newExampleWorker()
	paid := false
	CloseOrder.Handle(worker, func(ctx context.Context, _ Order) error {
		fmt.Println("attempt", consumer.JobFrom(ctx).Attempt, "paid", paid)
		if !paid {
			paid = true
			return consumer.DeferAfter(10*time.Millisecond, errors.New("the payment has not arrived"))
		}
		return nil
	})
	stop := start()
	defer stop()

	id, err := CloseOrder.Publish(ctx, worker.Client(), Order{ID: 7})
	check(err)
	check(worker.Client().Wait(ctx, id, nil))
	// Output:
	// attempt 1 paid false
	// attempt 1 paid true
}

func ExampleUnique() {
	ctx := context.Background()
	driver, err := embedded.New(redis.Options{})
	check(err)
	defer func() { check(driver.Close(ctx)) }()
	client := consumer.NewClient(driver)
	defer client.Close()

	once := consumer.Unique("close:7", 10*time.Minute)
	first, err := CloseOrder.Publish(ctx, client, Order{ID: 7}, once)
	check(err)
	second, err := CloseOrder.Publish(ctx, client, Order{ID: 7}, once)
	fmt.Println(errors.Is(err, consumer.ErrDuplicate), second == first)
	// Output: true true
}

// A long handler returns early at a shutdown. Its job runs again elsewhere, with the same attempt.
func ExampleStopping() {
	worker, start := newExampleWorker()
	running := make(chan struct{})
	CloseOrder.Handle(worker, func(ctx context.Context, _ Order) error {
		close(running)
		select {
		case <-consumer.Stopping(ctx):
			fmt.Println("handing the job back")
			return consumer.ErrStopping
		case <-time.After(time.Hour):
			return nil
		}
	})
	stop := start()

	_, err := CloseOrder.Publish(context.Background(), worker.Client(), Order{ID: 7})
	check(err)
	<-running
	stop()
	// Output: handing the job back
}

func ExampleClient_SubmitWorkflow() {
	ctx := context.Background()
	worker, start := newExampleWorker()
	CloseOrder.Handle(worker, func(_ context.Context, order Order) error {
		fmt.Println("closing order", order.ID)
		return nil
	})
	stop := start()
	defer stop()

	steps := consumer.Chain(CloseOrder.Step("first", Order{ID: 7}), CloseOrder.Step("second", Order{ID: 8}))
	id, err := worker.Client().SubmitWorkflow(ctx, consumer.Workflow{Steps: steps})
	check(err)
	status, err := worker.Client().WaitWorkflow(ctx, id)
	check(err)
	fmt.Println(status.State)
	// Output:
	// closing order 7
	// closing order 8
	// succeeded
}
