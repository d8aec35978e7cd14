package main

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
)

// kafkaFamily is everything on one Kafka node.
func kafkaFamily() family {
	return family{
		name:       "kafka",
		start:      startKafka,
		probe:      probeKafka,
		limit:      rawKafka,
		contenders: []contender{kafkaRaw(), kafkaOurs(), watermillKafka(), sleepers()},
		rows:       kafkaRows(),
	}
}

// kafkaOurs is this project as the engine over its driver, with its defaults.
func kafkaOurs() contender {
	open := func(addr string) (core.Driver, error) {
		return kafka.Open("kafka://"+urlOf(addr), kafka.Options{Group: group})
	}
	return contender{
		name:      bare,
		about:     "core.Engine over transport/kafka, ordering: key, a typed handler, 2 min time limit; commits 250 ms after a job at the latest, at once when nothing else is in flight",
		consume:   consumeEngine("kafka", core.OrderingKey, open),
		publisher: oursPublisher(open),
		feeder:    publishRawKafka,
		held:      heldInTopic,
	}
}

// group is the consumer group of the consumer under test.
const group = "bench"

// heldInTopic counts the records that the group has not committed.
func heldInTopic(ctx context.Context, p probe) (int64, error) {
	adm, topic := p.(*kafkaProbe).adm, p.(*kafkaProbe).topic
	ends, err := adm.ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, err
	}
	commits, err := adm.FetchOffsets(ctx, group)
	// A new broker has no coordinator yet, and so no commits.
	if err != nil && !errors.Is(err, kerr.CoordinatorNotAvailable) {
		return 0, err
	}
	var n int64
	ends.Each(func(end kadm.ListedOffset) {
		n += end.Offset
		if commit, is := commits.Lookup(topic, end.Partition); is {
			n -= commit.At
		}
	})
	return n, ends.Error()
}

const sleeping = "sleep alone"

// sleepers are what the machine can do at most where jobs sleep: goroutines that run the
// handler in a loop, without a broker.
func sleepers() contender {
	return contender{
		name:  sleeping,
		about: "as many goroutines as the others have workers, which only run the handler in a loop, without a broker",
		consume: func(ctx context.Context, _ string, w worker) (func() error, error) {
			var n atomic.Int64
			run := func(ctx context.Context) error {
				return fanOut(w.concurrency, func() error {
					for ctx.Err() == nil && n.Add(1) <= int64(w.jobs) {
						if err := w.handle(ctx, orderPaid{}); err != nil {
							return err
						}
					}
					return nil
				})
			}
			return background(ctx, run, func() error { return nil }), nil
		},
		feeder: func(context.Context, string) (publish, error) { return func([]orderPaid) error { return nil }, nil },
		held:   func(context.Context, probe) (int64, error) { return 0, nil },
	}
}
