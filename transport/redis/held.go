package redis

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// HeldJobs visits the messages that the workers of b have claimed. Tracking calls it.
func (d *Driver) HeldJobs(ctx context.Context, b core.Binding, visit func(transport.StoredJob)) error {
	q, _, err := d.resolve(b)
	if err != nil {
		return err
	}
	return q.WrapSetup("read the claimed jobs of "+b.Queue, eachHeld(ctx, q, visit))
}

// eachHeld reads each processing list at once, because its worker's prefetch bounds it.
func eachHeld(ctx context.Context, q *broker.Queue, visit func(transport.StoredJob)) error {
	consumers, err := q.Client().SMembers(ctx, q.Keys.Members).Result()
	for _, id := range consumers {
		bodies, err := q.Client().LRange(ctx, q.Keys.Processing+id, 0, -1).Result()
		if err != nil {
			return err
		}
		for _, body := range bodies {
			if keyspace.IsKeyedConsumer(id) {
				body = keyspace.Entry(body).Body()
			}
			visit(transport.StoredJob{Body: []byte(body)})
		}
	}
	return err
}
