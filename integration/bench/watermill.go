package main

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-redisstream/pkg/redisstream"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	"github.com/redis/go-redis/v9"
)

const watermillName = "watermill-redisstream"

// watermillStream is Watermill's Router over a consumer group. A subscription has one
// message open at a time and acknowledges it before it reads the next, so there is
// one for each worker.
func watermillStream() contender {
	return contender{
		name:      watermillName,
		about:     "ThreeDotsLabs: Router with Recoverer and Retry, a consumer group, a subscription a worker; a retry waits in its worker, a batch is sent one by one",
		consume:   consumeWatermill,
		publisher: watermillPublisher,
		feeder:    watermillPublisher,
		held:      heldInStream,
	}
}

const watermillGroup = "workers"

func consumeWatermill(ctx context.Context, addr string, w worker) (func() error, error) {
	// A connection for each subscription's blocking read, one for its acknowledgements.
	rdb := redis.NewClient(&redis.Options{Addr: addr, PoolSize: 2 * w.concurrency})
	subscriber, err := redisstream.NewSubscriber(redisstream.SubscriberConfig{
		Client: rdb, ConsumerGroup: watermillGroup,
		// The first read waits as long as all others do; else it could not be stopped.
		DisableIndefiniteInitialBlock: true,
	}, watermill.NopLogger{})
	if err != nil {
		return nil, err
	}
	return runRouter(ctx, subscriber, queue, w)
}

// runRouter handles a queue of a subscriber with a subscription for each worker.
func runRouter(ctx context.Context, subscriber message.Subscriber, queue string, w worker) (func() error, error) {
	logger := watermill.NopLogger{}
	router, err := message.NewRouter(message.RouterConfig{}, logger)
	if err != nil {
		return nil, err
	}
	router.AddMiddleware(
		middleware.Retry{MaxRetries: 4, InitialInterval: w.retryDelay, MaxInterval: w.retryDelay, Multiplier: 1, Logger: logger}.Middleware,
		middleware.Recoverer,
	)
	latest := make([]atomic.Pointer[context.Context], w.concurrency)
	for n := range w.concurrency {
		router.AddConsumerHandler(jobType+strconv.Itoa(n), queue, subscriber, func(msg *message.Message) error {
			msgCtx := msg.Context()
			latest[n].Store(&msgCtx)
			payload, err := decodeJob(msg.Payload)
			if err != nil {
				return err
			}
			return w.handle(msgCtx, payload)
		})
	}
	ended := make(chan error, 1)
	go func() { ended <- router.Run(ctx) }()
	return func() error {
		awaitSettled(ctx, latest)
		return errors.Join(router.Close(), <-ended)
	}, nil
}

// awaitSettled waits until the subscriber has settled each subscription's latest message,
// which ends the message's context. A subscriber that closes earlier rejects the message
// even if its handler has succeeded.
func awaitSettled(ctx context.Context, latest []atomic.Pointer[context.Context]) {
	const limit = time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for n := range latest {
		msgCtx := latest[n].Load()
		if msgCtx == nil {
			continue
		}
		select {
		case <-(*msgCtx).Done():
		case <-ctx.Done():
		}
	}
}

func watermillPublisher(_ context.Context, addr string) (publish, error) {
	publisher, err := redisstream.NewPublisher(redisstream.PublisherConfig{Client: dial(addr)}, watermill.NopLogger{})
	if err != nil {
		return nil, err
	}
	return publishMessages(publisher, queue), nil
}

// publishMessages hands a publisher a batch at once.
func publishMessages(publisher message.Publisher, queue string) publish {
	return func(batch []orderPaid) error {
		messages := make([]*message.Message, len(batch))
		for i, p := range batch {
			messages[i] = message.NewMessage(watermill.NewUUID(), encodeJob(p))
		}
		return publisher.Publish(queue, messages...)
	}
}

// heldInStream counts what the group has not read and what it has not acknowledged;
// the stream itself keeps finished messages.
func heldInStream(ctx context.Context, p probe) (int64, error) {
	rdb := p.(*redisProbe).rdb
	groups, err := rdb.XInfoGroups(ctx, queue).Result()
	if err != nil {
		return 0, err
	}
	if len(groups) == 0 {
		return rdb.XLen(ctx, queue).Result()
	}
	return groups[0].Lag + groups[0].Pending, nil
}
