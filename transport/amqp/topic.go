package amqp

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
	"github.com/goconsumer/consumer/transport/schema"
)

// A topic is an exchange. The routing key of an event is its type.

// attributePrefix is that of version 1.0.2 of the CloudEvents binding for AMQP.
const attributePrefix = "cloudEvents:"

func topicKeys() []schema.Key {
	return []schema.Key{{Name: "amqp", Doc: "Options of a topic on RabbitMQ.", Keys: []schema.Key{
		{Name: "declare", Type: schema.Enum("auto", "passive", "none"), Default: string(DeclareAuto),
			Doc: "auto creates a missing exchange, passive checks that it exists, none does neither."},
	}}}
}

func configureTopic(p transport.Process) any {
	if _, err := queueName(message.MaxShortString).Parse(cmp.Or(transport.Get[string](p, "name"), p.Name())); err != nil {
		p.Errorf("name", "%v", err)
	}
	return Options{Declare: Declare(transport.Get[string](p, "amqp.declare"))}
}

// topicOptionsOf is optionsOf for a topic.
func (d *Driver) topicOptionsOf(b core.Binding) (Options, error) {
	given, err := core.OptionsOf(b, d.options)
	if err != nil {
		return given, err
	}
	o := Options{Declare: given.Declare, ConfirmTimeout: given.ConfirmTimeout}
	if b.Options != nil && !reflect.DeepEqual(o, given) {
		return o, core.Setupf("topic %s has options of a process: a topic takes only Declare and ConfirmTimeout", b.Process)
	}
	if _, err := queueName(message.MaxShortString).Parse(b.Queue); err != nil {
		return o, core.Setupf("the name of topic %s %v", b.Process, err)
	}
	o = o.withDefaults()
	return o, o.check()
}

// topicBindings returns the bindings of a process to its topics.
func (d *Driver) topicBindings(b core.Binding) (bindings []topology.Binding, _ error) {
	for _, topic := range b.Topics {
		o, err := d.topicOptionsOf(topic)
		if err != nil {
			return nil, err
		}
		bindings = append(bindings, topology.TopicBinding(topic.Queue, string(cmp.Or(o.Declare, DeclareAuto))))
	}
	return bindings, nil
}

// topicPublisher publishes events. Unlike a jobPublisher, it cannot revive a job.
type topicPublisher struct{ jobs *jobPublisher }

func (d *Driver) openTopic(ctx context.Context, b core.Binding, o Options) (core.PublishPort, error) {
	t := newTopology(b, o)
	var lease *confirm.Lease
	err := d.calls.Do(ctx, nameOf(b, "publisher"), func(c *broker.Conn) error { return t.Declare(c) })
	if err == nil {
		lease, err = d.publishing.Lease(ctx, func(error) {})
	}
	if err != nil {
		d.closeIfUnused(ctx)
		return nil, err
	}
	immediate := confirm.NewPublisher(lease, o.ConfirmTimeout, t.Declare)
	return topicPublisher{&jobPublisher{topology: t, driver: d, lease: lease, timeout: o.ConfirmTimeout, immediate: immediate}}, nil
}

// Publish implements core.PublishPort. An event without a subscriber is no error.
func (p topicPublisher) Publish(ctx context.Context, msgs []core.Message) []error {
	if errs := brokerops.Refuse(msgs, checkEvent); errs != nil {
		return errs
	}
	return p.jobs.publish(ctx, p.jobs.topology.Queue, "", msgs)
}

// Close implements core.PublishPort.
func (p topicPublisher) Close(ctx context.Context) error { return p.jobs.Close(ctx) }

// maxHeaderBytes leaves most of a frame to the headers of retries and dead letters. Beyond a frame, headers are dropped.
const maxHeaderBytes = 64 << 10

func checkEvent(m core.Message) error {
	if len(m.Type) > message.MaxShortString {
		return fmt.Errorf("the event's type is its routing key, which may have %d bytes, not %d: %w", message.MaxShortString, len(m.Type), core.ErrTooLarge)
	}
	if event, ok := m.Native.(*brokerops.Event); ok && headerBytes(event)+len(m.Key) > maxHeaderBytes {
		return fmt.Errorf("the event's key and headers have more than %d bytes: move data from its meta to its payload: %w", maxHeaderBytes, core.ErrTooLarge)
	}
	return brokerops.CheckEvent(m)
}

func headerBytes(event *brokerops.Event) (n int) {
	const overhead = 6 + len(attributePrefix)
	for _, headers := range [...][]brokerops.Header{event.Headers, event.Attributes} {
		for _, h := range headers {
			n += overhead + len(h.Name) + len(h.Value)
		}
	}
	return n
}

// describeEvent gives the message of an event its content type and headers.
func describeEvent(p *amqp091.Publishing, event *brokerops.Event, key string) {
	p.ContentType = event.ContentType
	p.Timestamp = time.Now()
	for _, h := range event.Headers {
		p.Headers[h.Name] = h.Value
	}
	for _, attribute := range event.Attributes {
		p.Headers[attributePrefix+attribute.Name] = attribute.Value
	}
	if event.KeyHeader != "" && key != "" {
		p.Headers[event.KeyHeader] = key
	}
}

// isOwnJob reports whether a message in the queue of a topic's subscriber is a job that was published to the process.
// Such jobs wait there from before the process has subscribed.
func isOwnJob(b core.Binding, m *amqp091.Delivery) bool {
	if len(b.Topics) == 0 || m.Exchange != "" {
		return false
	}
	_, err := core.Decode(m.Body)
	return err == nil
}
