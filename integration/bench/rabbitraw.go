package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

const (
	rawAMQP     = "raw amqp091"
	rawChannels = "raw, channel per slot"
	rawPrefetch = 256
)

// rabbitRaw is a plain client that acknowledges each job after its handler. It has no
// retries, dead letters, time limits or reconnects.
func rabbitRaw(name, about string, consume func(context.Context, string, worker) (func() error, error)) contender {
	return contender{
		name:      name,
		about:     about,
		consume:   consume,
		publisher: publishRaw,
		feeder:    publishRaw,
		held:      heldInQueue,
		lacks:     map[string]string{"retry 100ms": "has no retries"},
	}
}

func consumeRaw(ctx context.Context, addr string, w worker) (func() error, error) {
	conn, ch, err := openChannel(addr)
	if err != nil {
		return nil, err
	}
	if err := ch.Qos(rawPrefetch, 0, false); err != nil {
		return nil, err
	}
	const tag = "raw"
	deliveries, err := ch.Consume(queue, tag, false, false, false, false, nil)
	if err != nil {
		return nil, err
	}
	done := make(chan uint64, rawPrefetch)
	var workers, acks sync.WaitGroup
	for range w.concurrency {
		workers.Go(func() {
			for d := range deliveries {
				if handleRaw(ctx, w, d.Body) {
					done <- d.DeliveryTag
				}
			}
		})
	}
	acks.Go(func() { ackPrefixes(ctx, ch, done) })
	return func() error {
		err := ch.Cancel(tag, false)
		workers.Wait()
		close(done)
		acks.Wait()
		return errors.Join(err, ch.Close(), conn.Close())
	}, nil
}

// consumePerChannel gives each slot its own channel, so that all acks are in order. That
// suits jobs of varying duration.
func consumePerChannel(ctx context.Context, addr string, w worker) (func() error, error) {
	conn, err := amqp091.Dial(urlOf(addr))
	if err != nil {
		return nil, err
	}
	stopped, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- fanOut(w.concurrency, func() error { return runSlot(stopped, conn, w) }) }()
	return func() error {
		stop()
		return errors.Join(<-ended, conn.Close())
	}, nil
}

func runSlot(ctx context.Context, conn *amqp091.Connection, w worker) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := ch.Qos(2, 0, false); err != nil {
		return err
	}
	deliveries, err := ch.Consume(queue, "raw", false, false, false, false, nil)
	for err == nil {
		select {
		case d, ok := <-deliveries:
			if !ok {
				return amqp091.ErrClosed
			}
			if handleRaw(ctx, w, d.Body) {
				err = d.Ack(false)
			}
		case <-ctx.Done():
			return nil
		}
	}
	return err
}

// ackPrefixes acknowledges all tags up to the first unfinished one, whenever what has
// gathered moves that on.
func ackPrefixes(ctx context.Context, ch *amqp091.Channel, done <-chan uint64) {
	finished := map[uint64]bool{}
	var acked uint64
	for tag := range done {
		finished[tag] = true
		for range len(done) {
			finished[<-done] = true
		}
		upTo := acked
		for finished[upTo+1] {
			upTo++
			delete(finished, upTo)
		}
		if upTo == acked {
			continue
		}
		acked = upTo
		if err := ch.Ack(acked, true); err != nil {
			logRaw(ctx, err)
		}
	}
}

// publishRaw publishes a batch and then waits for its confirms. A message that reaches no
// queue is confirmed, too, so that only a mandatory one is known to be stored.
func publishRaw(_ context.Context, addr string) (publish, error) {
	_, ch, err := openChannel(addr)
	if err != nil {
		return nil, err
	}
	if err := ch.Confirm(false); err != nil {
		return nil, err
	}
	var unroutable atomic.Int64
	returns := ch.NotifyReturn(make(chan amqp091.Return))
	go func() {
		for range returns { // each return arrives before its confirm
			unroutable.Add(1)
		}
	}()
	return func(batch []orderPaid) error {
		confirms := make([]*amqp091.DeferredConfirmation, len(batch))
		for i, p := range batch {
			msg := amqp091.Publishing{Body: encodeJob(p), DeliveryMode: amqp091.Persistent, ContentType: "application/json"}
			confirms[i], err = ch.PublishWithDeferredConfirm("", queue, true, false, msg)
			if err != nil {
				return err
			}
		}
		for _, confirm := range confirms {
			if !confirm.Wait() {
				return errors.New("the broker has not stored a message")
			}
		}
		if n := unroutable.Load(); n > 0 {
			return fmt.Errorf("%d messages have reached no queue", n)
		}
		return nil
	}, nil
}
