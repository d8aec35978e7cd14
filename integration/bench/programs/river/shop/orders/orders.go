// Package orders takes the shop's orders.
package orders

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"

	"github.com/goconsumer/consumer/integration/bench/programs/river/shop/jobs"
)

// Place stores an order and its jobs in one transaction.
func Place(ctx context.Context, pool *pgxpool.Pool, client *river.Client[pgx.Tx]) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		var id int
		if err := tx.QueryRow(ctx, "INSERT INTO orders DEFAULT VALUES RETURNING id").Scan(&id); err != nil {
			return err
		}
		if _, err := client.InsertTx(ctx, tx, jobs.Receipt{Order: id}, nil); err != nil {
			return err
		}
		_, err := client.InsertTx(ctx, tx, jobs.Closing{Order: id}, &river.InsertOpts{ScheduledAt: time.Now().Add(time.Hour)})
		return err
	})
}
