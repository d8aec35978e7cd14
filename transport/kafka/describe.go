package kafka

import (
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/messaging"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

var _ messaging.Describer = (*Driver)(nil)

// DescribeQueue supplies the attributes of spans. It is not for applications.
func (d *Driver) DescribeQueue(b core.Binding) messaging.Queue {
	first, _, _ := strings.Cut(d.cluster.Seeds(), ",")
	if b.IsTopic {
		return messaging.Queue{Server: first, Message: describeMessage}
	}
	return messaging.Queue{Server: first, Group: d.Locate(b).Group, Message: describeMessage}
}

// describeMessage leaves out the record's key, which is user data.
func describeMessage(d *core.Delivery) messaging.Message {
	topic, partition, offset := message.Position(d)
	attributes := []messaging.Attribute{{Key: "messaging.kafka.offset", Value: offset}}
	if d.Body == nil {
		attributes = append(attributes, messaging.Attribute{Key: "messaging.kafka.message.tombstone", Value: true})
	}
	return messaging.Message{Destination: topic, Partition: strconv.Itoa(int(partition)), Attributes: attributes}
}
