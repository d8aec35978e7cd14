package redis

import (
	"context"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

var _ address.WorkerFinder = (*Driver)(nil)

// HasWorkers reports whether any program reads the queue of b. It is not for applications.
func (d *Driver) HasWorkers(ctx context.Context, b core.Binding) (bool, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return false, err
	}
	found, err := hasWorkers(ctx, q)
	return found, q.WrapSetup("look for the workers of "+b.Queue, err)
}

func hasWorkers(ctx context.Context, q *broker.Queue) (bool, error) {
	serverNow, err := q.Client().Time(ctx).Result()
	if err != nil {
		return false, err
	}
	leases, err := q.Client().ZCount(ctx, q.Keys.Leases, strconv.FormatInt(serverNow.UnixMilli(), 10), "+inf").Result()
	return leases > 0, err
}
