// Command postgres is the smallest worker on PostgreSQL.
package main

import (
	"context"
	"log"
	"os"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/postgres"
)

type order struct{ ID int }

var closeOrder = consumer.Define[order]("orders", "order.close")

func main() {
	driver, err := postgres.Open(os.Getenv("DATABASE_URL"), postgres.Options{})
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
