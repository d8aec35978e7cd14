package cli_test

import (
	"context"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
)

// A program with Go handlers has every command of the stock binary.
func Example() {
	type OrderPaid struct {
		OrderID int64 `json:"orderId"`
	}
	notifyCustomer := consumer.Define[OrderPaid]("orders", "order.paid.notify")
	notify := func(ctx context.Context, order OrderPaid) error {
		return nil // an error is retried
	}
	main := func() {
		cli.Main(cli.Options{Handlers: func(w *consumer.Worker) {
			notifyCustomer.Handle(w, notify)
		}})
	}
	_ = main // it ends the program
}
