package redis

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/connlimit"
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
	usage, err := doctor.ConnectionUsage(ctx, q)
	if usage.IsScarce() {
		m.driver.pool.SpareConnections()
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
