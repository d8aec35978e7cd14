package postgres

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/postgres/internal/review"
)

// Review implements brokerops.Inserter. It keeps no transaction open: each change of the batch commits by
// itself, because a unique key is taken once its job is stored.
func (d *Driver) Review(ctx context.Context, s brokerops.Selection, visit func(brokerops.Review) error) error {
	return review.Run(ctx, dbOf(d), groupOf(d).Announce, s, visit)
}

// Unreviewed implements brokerops.Inserter. The watcher's polls carry the search, so it usually needs no
// transaction of its own.
func (d *Driver) Unreviewed(ctx context.Context, selections []brokerops.Selection) (positions []int, err error) {
	return d.unreviewed.(*review.Search).Find(ctx, dbOf(d), selections)
}

// AwaitUnreviewed implements brokerops.Inserter.
func (d *Driver) AwaitUnreviewed(ctx context.Context, pause time.Duration) {
	d.unreviewed.(*review.Search).Await(ctx, pause)
}

// CarryOut implements brokerops.Inserter.
func (d *Driver) CarryOut(ctx context.Context, filter brokerops.RequestFilter, apply func(brokerops.Request) error) (int, error) {
	return review.CarryOut(ctx, dbOf(d), filter, apply)
}
