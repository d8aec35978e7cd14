package consumer_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

type Order struct {
	ID int `json:"id"`
}

var (
	CloseOrder  = consumer.Define[Order]("orders", "order.close", consumer.Attempts(3))
	SendReceipt = consumer.Define[Order]("mails", "mail.receipt")
)

// One worker serves two queues, and the first handler publishes a job for the second.
func Example() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	driver, err := embedded.New(redis.Options{}) // in production: redis.Open(url, redis.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = driver.Close(context.Background()) }()

	worker := consumer.NewWorker(driver, "orders", consumer.Consume("mails"))
	CloseOrder.Handle(worker, func(ctx context.Context, order Order) error {
		fmt.Println("closing order", order.ID)
		_, err := SendReceipt.Publish(ctx, consumer.ClientFrom(ctx), order)
		return err
	})
	SendReceipt.Handle(worker, func(_ context.Context, order Order) error {
		fmt.Println("sending the receipt of order", order.ID)
		stop()
		return nil
	})

	if _, err := CloseOrder.Publish(ctx, worker.Client(), Order{ID: 7}); err != nil {
		log.Fatal(err)
	}
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// closing order 7
	// sending the receipt of order 7
}

func ExampleClient_PublishBatch() {
	ctx := context.Background()
	driver, err := embedded.New(redis.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = driver.Close(ctx) }()
	client := consumer.NewClient(driver)
	defer client.Close()

	ids, err := client.PublishBatch(ctx, "orders", []consumer.Request{
		CloseOrder.Request(Order{ID: 7}, consumer.ID("close-7")),
		CloseOrder.Request(Order{ID: 8}, consumer.ID("close-8"), consumer.Delay(30*time.Minute)),
	})
	fmt.Println(ids, err)
	// Output: [close-7 close-8] <nil>
}
