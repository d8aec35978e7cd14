// Package jobs defines and publishes a job.
package jobs

import (
	"context"
	"time"

	"github.com/goconsumer/consumer"
)

type Order struct{ ID int }

var CloseOrder = consumer.Define[Order]("orders", "order.close")

func CloseLater(ctx context.Context, client *consumer.Client, id int) error {
	_, err := CloseOrder.Publish(ctx, client, Order{ID: id}, consumer.Delay(time.Hour))
	return err
}
