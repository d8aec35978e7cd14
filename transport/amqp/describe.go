package amqp

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/messaging"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
)

var _ messaging.Describer = (*Driver)(nil)

// DescribeQueue supplies the attributes of spans. It is not for applications.
func (d *Driver) DescribeQueue(core.Binding) messaging.Queue {
	return messaging.Queue{System: "rabbitmq", Server: d.dialer.Endpoint.FirstHost(), Message: describeMessage}
}

func describeMessage(d *core.Delivery) messaging.Message {
	held, ok := d.Native.(*consume.Delivery)
	if !ok {
		return messaging.Message{}
	}
	attributes := []messaging.Attribute{{Key: "messaging.rabbitmq.message.delivery_tag", Value: int64(held.DeliveryTag)}}
	if held.RoutingKey != "" {
		attributes = append(attributes, messaging.Attribute{Key: "messaging.rabbitmq.destination.routing_key", Value: held.RoutingKey})
	}
	return messaging.Message{Attributes: attributes}
}
