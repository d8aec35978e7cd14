// Command shop has one handler of its own and every command of consumer.
package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
)

// Order is the payload of order.ship.
type Order struct {
	ID int `json:"orderId"`
}

// ship writes the label of an order. A job may run twice, when its worker died in between:
// the second label is the same file.
func ship(_ context.Context, order Order) error {
	if order.ID == 0 {
		return consumer.Fail(errors.New("the order has no id"))
	}
	// This stands in for the wait for the carrier's answer.
	time.Sleep(10 * time.Millisecond)
	return os.WriteFile(filepath.Join(os.Getenv("LABELS"), strconv.Itoa(order.ID)), nil, 0o600)
}

var shipOrder = consumer.Define[Order]("orders", "order.ship")

func handlers(w *consumer.Worker) { shipOrder.Handle(w, ship) }

func main() { cli.Main(cli.Options{Name: "shop", Handlers: handlers}) }
