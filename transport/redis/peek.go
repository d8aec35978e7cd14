package redis

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

var _ transport.Peeker = (*Driver)(nil)

// Peek implements transport.Peeker. It reads the ready lists in the order of a worker.
func (d *Driver) Peek(ctx context.Context, b core.Binding, limit int) ([]transport.StoredJob, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	jobs, err := peekFiled(ctx, q, limit)
	if err != nil {
		return nil, err
	}
	for i, list := range q.Keys.Lists {
		if len(jobs) >= limit {
			break
		}
		bodies, err := q.Client().LRange(ctx, list, int64(len(jobs)-limit), -1).Result()
		if err != nil {
			return nil, q.WrapSetup("read "+list, err)
		}
		for _, body := range slices.Backward(bodies) {
			jobs = append(jobs, transport.StoredJob{Body: []byte(body), Foreign: q.Keys.IsForeign(i + 1)})
		}
	}
	return jobs, nil
}
