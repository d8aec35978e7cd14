package main

import (
	"context"

	"github.com/ThreeDotsLabs/watermill"
	wamqp "github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	amqp091 "github.com/rabbitmq/amqp091-go"
)

const watermillAMQP = "watermill-amqp"

// watermillRabbit is Watermill's Router over durable queues with publisher confirms. A
// subscription has one message open at a time, so there is one for each worker.
func watermillRabbit() contender {
	return contender{
		name:      watermillAMQP,
		about:     "ThreeDotsLabs: Router with Recoverer and Retry, a subscription a worker, the limit's prefetch; a retry waits in its worker, a batch is confirmed one by one",
		consume:   consumeWatermillAMQP,
		publisher: watermillAMQPPublisher,
		feeder:    watermillAMQPPublisher,
		held:      heldInQueue,
	}
}

// watermillConfig is its configuration for durable queues.
func watermillConfig(addr string) wamqp.Config {
	config := wamqp.NewDurableQueueConfig(urlOf(addr))
	config.TopologyBuilder = declared{}
	config.Publish.ConfirmDelivery = true
	return config
}

// declared is the topology of queues that exist.
type declared struct{}

func (declared) BuildTopology(*amqp091.Channel, wamqp.BuildTopologyParams, wamqp.Config, watermill.LoggerAdapter) error {
	return nil
}

func (declared) ExchangeDeclare(*amqp091.Channel, string, wamqp.Config) error { return nil }

func consumeWatermillAMQP(ctx context.Context, addr string, w worker) (func() error, error) {
	config := watermillConfig(addr)
	config.Consume.Qos.PrefetchCount = max(rawPrefetch/w.concurrency, 1) // the count is per channel
	subscriber, err := wamqp.NewSubscriber(config, watermill.NopLogger{})
	if err != nil {
		return nil, err
	}
	return runRouter(ctx, subscriber, queue, w)
}

func watermillAMQPPublisher(_ context.Context, addr string) (publish, error) {
	publisher, err := wamqp.NewPublisher(watermillConfig(addr), watermill.NopLogger{})
	if err != nil {
		return nil, err
	}
	return publishMessages(publisher, queue), nil
}
