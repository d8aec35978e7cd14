package redis

import (
	"context"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

var _ brokerops.CapacityChecker = (*Driver)(nil)

// Full implements brokerops.CapacityChecker. It sends a write that has no effect, because the ACLs
// in the manual do not include INFO.
func (d *Driver) Full(ctx context.Context, bindings []core.Binding) (cause string, err error) {
	for _, b := range bindings {
		q, _, err := d.resolve(b)
		if err != nil {
			return "", err
		}
		err = q.Client().ZAddXX(ctx, q.Keys.Delay, goredis.Z{Member: ""}).Err()
		switch {
		case goredis.HasErrorPrefix(err, "OOM"):
			return "Redis has reached maxmemory", nil
		case goredis.HasErrorPrefix(err, "MISCONF"):
			return "Redis cannot write to its disk", nil
		case err != nil:
			return "", q.Wrap("try a write", err)
		case d.pool.Endpoint.Mode != broker.Cluster: // one server has all queues
			return "", nil
		}
	}
	return "", nil
}
