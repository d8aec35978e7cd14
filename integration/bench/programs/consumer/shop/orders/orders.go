// Package orders takes the shop's orders.
package orders

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/integration/bench/programs/consumer/shop/jobs"
)

// Place stores an order and its jobs in one transaction.
func Place(ctx context.Context, pool *pgxpool.Pool, client *consumer.Client) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		var id int
		if err := tx.QueryRow(ctx, "INSERT INTO orders DEFAULT VALUES RETURNING id").Scan(&id); err != nil {
			return err
		}
		inTx := client.WithTx(database.PgxTx(tx))
		if _, err := jobs.SendReceipt.Publish(ctx, inTx, jobs.Receipt{Order: id}); err != nil {
			return err
		}
		_, err := jobs.CloseOrder.Publish(ctx, inTx, jobs.Closing{Order: id}, consumer.Delay(time.Hour))
		return err
	})
}
