package amqp

import (
	"context"
	"errors"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
)

var _ brokerops.CapacityChecker = (*Driver)(nil)

// Full implements brokerops.CapacityChecker. AMQP announces an alarm only to a connection that
// publishes, and then blocks it, so this needs the management API.
func (d *Driver) Full(ctx context.Context, _ []core.Binding) (cause string, err error) {
	if d.management == nil {
		return "", errors.New("RabbitMQ reports its alarms only through the management API: set the transport's management URL")
	}
	alarms, err := d.management.Alarms(ctx)
	if len(alarms) == 0 {
		return "", err
	}
	return "RabbitMQ has an alarm for " + strings.Join(alarms, ", "), nil
}
