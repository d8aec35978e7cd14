package main

import (
	"context"
	"errors"
	"log/slog"

	"github.com/ThreeDotsLabs/watermill"
	wamqp "github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/kafka"
)

// The contenders of the topic families.
const (
	toProcess     = "to a process"
	toTopic       = "to a topic"
	asCloudEvents = "as CloudEvents"
	asRaw         = "as raw"
)

// eventsExchange is the topic on RabbitMQ. It routes everything to the trial's queue.
const eventsExchange = "amq.topic"

// topicFamilies compare a publish to a topic with one to a process, and with watermill's.
func topicFamilies() []family {
	openRabbit := func(addr string) (core.Driver, error) { return amqp.Open(urlOf(addr), amqp.Options{}) }
	openKafka := func(addr string) (core.Driver, error) {
		return kafka.Open("kafka://"+urlOf(addr), kafka.Options{Group: group})
	}
	peer := watermillRabbit()
	peer.publisher = watermillToExchange
	return []family{
		topicFamily(rabbitFamily(), peer, openRabbit, bindToExchange, trial{Queue: quorum}),
		topicFamily(kafkaFamily(), watermillKafka(), openKafka, func(addr string) (string, error) { return queueOf(addr), nil }, trial{Partitions: 8}),
	}
}

// topicFamily takes the server of base. subscribe returns the name of a topic whose events peer.held counts.
func topicFamily(base family, peer contender, open openDriver, subscribe func(addr string) (string, error), size trial) family {
	ours := func(name, format string) contender {
		publisher := func(ctx context.Context, addr string) (publish, error) {
			driver, openErr := open(addr)
			topic, err := subscribe(addr)
			if err := errors.Join(openErr, err); err != nil {
				return nil, err
			}
			client := consumer.NewClient(driver, consumer.WithoutStores(), consumer.WithLogger(slog.New(slog.DiscardHandler)),
				consumer.WithTopic("events", consumer.TopicConfig{Name: topic, Format: format}))
			to := "events"
			if name == toProcess {
				to = queueOf(addr)
			}
			return func(batch []orderPaid) error { return publishOrdersTo(ctx, client, to, batch) }, nil
		}
		return contender{name: name, about: "Client.PublishBatch without stores", publisher: publisher, held: peer.held}
	}
	single := trial{Row: "enqueue 1", Kind: "enqueue", Queue: size.Queue, Partitions: size.Partitions, Jobs: 2000, Batch: 1}
	batches := trial{Row: "enqueue 64", Kind: "enqueue", Queue: size.Queue, Partitions: size.Partitions, Jobs: 32_000, Batch: 64}
	names := []string{toProcess, toTopic, asCloudEvents, asRaw}
	return family{
		name:       "topics-" + base.name,
		start:      base.start,
		probe:      base.probe,
		limit:      toProcess,
		contenders: []contender{ours(toProcess, ""), ours(toTopic, ""), ours(asCloudEvents, "cloudevents"), ours(asRaw, "raw"), peer},
		rows:       []row{{single, append(names, peer.name)}, {batches, names}},
		summary: []headline{
			{label: "published one at a time, events/s", row: single.Row, value: "jobs_per_s"},
			{label: "in batches of 64, events/s", row: batches.Row, value: "jobs_per_s"},
			{label: "publisher's CPU in batches, µs an event", row: batches.Row, value: "own_cpu_us_per_job"},
		},
	}
}

func bindToExchange(addr string) (exchange string, _ error) {
	conn, ch, err := openChannel(addr)
	if err != nil {
		return "", err
	}
	return eventsExchange, errors.Join(ch.QueueBind(queue, "#", eventsExchange, false, nil), conn.Close())
}

func watermillToExchange(_ context.Context, addr string) (publish, error) {
	exchange, err := bindToExchange(addr)
	if err != nil {
		return nil, err
	}
	config := watermillConfig(addr)
	config.Exchange.GenerateName = func(string) string { return exchange }
	publisher, err := wamqp.NewPublisher(config, watermill.NopLogger{})
	if err != nil {
		return nil, err
	}
	return publishMessages(publisher, jobType), nil
}
