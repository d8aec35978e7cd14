package main

import (
	"context"
	"path"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp"
)

// rabbitFamily is everything on one RabbitMQ node.
func rabbitFamily() family {
	return family{
		name:        "amqp",
		start:       startRabbit,
		probe:       probeRabbit,
		waitingOnly: true,
		limit:       rawAMQP,
		contenders: []contender{
			rabbitRaw(rawAMQP, "amqp091-go: prefetch 256, multiple acks, a batch's confirms awaited together; the limit", consumeRaw),
			rabbitRaw(rawChannels, "amqp091-go with a channel per slot, prefetch 2 and single acks", consumePerChannel),
			rabbitOurs(bare, 0), rabbitOurs(wide, rawPrefetch), watermillRabbit(),
		},
		rows: rabbitRows(),
	}
}

// wide is this project with the limit's prefetch.
const wide = "consumer, prefetch 256"

// rabbitOurs is this project as the engine over its driver; prefetch 0 is the driver's
// default.
func rabbitOurs(name string, prefetch int) contender {
	about := "core.Engine over transport/amqp with the default prefetch, a typed handler, 2 min time limit"
	if name == wide {
		about = "the same with the limit's prefetch"
	}
	// A vhost is named after the type of its queues.
	open := func(addr string) (core.Driver, error) {
		return amqp.Open(urlOf(addr), amqp.Options{QueueType: amqp.QueueType(path.Base(urlOf(addr))), Prefetch: prefetch})
	}
	return contender{
		name:      name,
		about:     about,
		consume:   consumeEngine("rabbit", core.OrderingNone, open),
		publisher: oursPublisher(open),
		feeder:    publishRaw,
		held:      heldInQueue,
	}
}

// heldInQueue counts what waits; AMQP does not tell what consumers have.
func heldInQueue(_ context.Context, p probe) (int64, error) {
	state, err := p.(*rabbitProbe).ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	return int64(state.Messages), err
}

// openChannel connects.
func openChannel(addr string) (*amqp091.Connection, *amqp091.Channel, error) {
	conn, err := amqp091.Dial(urlOf(addr))
	if err != nil {
		return nil, nil, err
	}
	ch, err := conn.Channel()
	return conn, ch, err
}
