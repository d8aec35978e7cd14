package redis

import (
	"context"
	"math"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/doctor"
)

// connectionGauge keeps the embedded field unexported.
type connectionGauge = connlimit.Gauge

// connectionMeter is the connlimit.Meter of the server, or of one Cluster node.
type connectionMeter struct{ driver *Driver }

func (m connectionMeter) Open() int { return m.driver.pool.OpenConnections() }

func (m connectionMeter) Usage(ctx context.Context) (connlimit.Usage, error) {
	q, _, err := m.driver.resolve(core.Binding{Queue: "doctor"})
	if err != nil {
		return connlimit.Usage{}, err
	}
	pool := m.driver.pool
	pool.LimitBurst(0)
	usage, err := doctor.ConnectionUsage(broker.Urgent(ctx), q)
	switch {
	case usage.Allowed > 0:
		pool.LimitBurst((usage.Allowed - usage.Used) / 2)
	case err == nil || broker.IsReply(err): // The server does not tell.
		pool.LimitBurst(math.MaxInt32)
	}
	return usage, err
}

func (m connectionMeter) Refusal(ctx context.Context) error {
	q, _, err := m.driver.resolve(core.Binding{Queue: "doctor"})
	if err != nil {
		return err
	}
	return q.Refusal(ctx)
}
