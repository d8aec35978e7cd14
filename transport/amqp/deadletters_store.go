package amqp

import (
	"cmp"
	"context"
	"slices"
	"sync"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

var _ core.DeadSink = (*deadLetters)(nil)

// Store implements core.DeadSink: it appends records to the dead-letter queue and waits for
// the confirms. It bypasses amqp.dead_exchange, which may route to other queues too.
func (l *deadLetters) Store(ctx context.Context, records []*core.DeadRecord) []error {
	errs := make([]error, len(records))
	if err := l.publish(ctx, records, errs); err != nil {
		return slices.Repeat([]error{err}, len(records))
	}
	if cmp.Or(errs...) == nil {
		return nil
	}
	return errs
}

// publish writes each record's result to errs. An error means that nothing was sent.
func (l *deadLetters) publish(ctx context.Context, records []*core.DeadRecord, errs []error) error {
	lease, err := l.driver.publishing.Lease(ctx, func(error) {})
	if err != nil {
		return err
	}
	defer lease.Close(ctx)
	c, release, err := lease.Connect(ctx)
	if err != nil {
		return err
	}
	defer release()
	if err := l.topology.Declare(c); err != nil {
		return err
	}
	publisher := confirm.NewPublisher(lease, l.confirmTimeout, l.topology.Declare)
	defer publisher.Close(ctx)
	var confirms sync.WaitGroup
	confirms.Add(len(records))
	for i, r := range records {
		body := r.Raw
		if r.Job != nil {
			body = r.Job.Append(nil)
		}
		msg := message.DeadLetter(&core.Delivery{}, &amqp091.Delivery{Body: body}, r, c.AMQP.Config.FrameSize)
		publisher.Send(&confirm.Request{Key: l.topology.Dead, Msg: msg, Done: func(err error) {
			errs[i] = err
			confirms.Done()
		}})
	}
	confirms.Wait() // the confirm timeout bounds this wait
	return nil
}
