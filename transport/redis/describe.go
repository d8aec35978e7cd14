package redis

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/messaging"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

var _ messaging.Describer = (*Driver)(nil)

// DescribeQueue supplies the attributes of spans. It is not for applications.
func (d *Driver) DescribeQueue(core.Binding) messaging.Queue {
	endpoint := d.pool.Endpoint
	if endpoint.Mode == broker.Sentinel || len(endpoint.Hosts) == 0 { // A sentinel gets no job.
		return messaging.Queue{}
	}
	return messaging.Queue{Server: endpoint.Hosts[0]}
}
