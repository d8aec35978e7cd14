package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/shared/overdue"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/delay"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// jobPublisher publishes the jobs of one queue with publisher confirms.
type jobPublisher struct {
	topology  topology.Topology
	driver    *Driver
	lease     *confirm.Lease
	immediate *confirm.Publisher
	delays    *delay.Store // nil for a topic
	timeout   time.Duration
	// The gate has no allowance, because a channel confirms in order: later messages would wait for an abandoned one anyway.
	gate overdue.Gate
}

var (
	_ core.PublishPort = (*jobPublisher)(nil)
	_ deadops.Reviver  = (*jobPublisher)(nil)
)

// OpenPublisher implements core.Driver. It declares the queue, so that jobs can be
// published before any consumer has run.
func (d *Driver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return nil, err
	}
	if b.IsTopic {
		return d.openTopic(ctx, b, o)
	}
	t := newTopology(b, o)
	l, err := d.prepareToPublish(ctx, b, t)
	if err != nil {
		d.closeIfUnused(ctx)
		return nil, err
	}
	return &jobPublisher{
		topology: t, driver: d, lease: l, timeout: o.ConfirmTimeout,
		immediate: confirm.NewPublisher(l, o.ConfirmTimeout, t.Declare), delays: delay.NewStore(t, l, o.ConfirmTimeout),
	}, nil
}

// prepareToPublish declares on the shared connection, so that processes which start together do not
// each need one from the pool.
func (d *Driver) prepareToPublish(ctx context.Context, b core.Binding, t topology.Topology) (*confirm.Lease, error) {
	declare := func(c *broker.Conn) error {
		if err := t.Declare(c); err != nil {
			return err
		}
		if err := t.BindTopics(c); err != nil {
			return err
		}
		return t.DeclareDelays(c)
	}
	if err := d.limitDeclaring(ctx, func() error { return d.calls.Do(ctx, nameOf(b, "publisher"), declare) }); err != nil {
		return nil, err
	}
	d.logRisks(ctx, t, b)
	return d.publishing.Lease(ctx, func(error) {})
}

// Publish implements core.PublishPort. For up to the confirm timeout, it waits for a connection
// and retries the nacked messages that went to one queue. It returns when ctx ends, and a message that was sent by then may still be stored.
func (p *jobPublisher) Publish(ctx context.Context, msgs []core.Message) []error {
	route := p.topology.Entry()
	return p.publish(ctx, route.Exchange, route.Key, msgs)
}

// PublishRevived implements deadops.Reviver. It bypasses amqp.exchange, which may also route
// to queues where the job did not fail.
func (p *jobPublisher) PublishRevived(ctx context.Context, msgs []core.Message) []error {
	return p.publish(ctx, "", p.topology.Jobs(), msgs)
}

func (p *jobPublisher) publish(ctx context.Context, exchange, key string, msgs []core.Message) []error {
	if len(msgs) == 0 {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	errs := make([]error, len(msgs))
	release, err := p.lease.Await(waiting)
	if err != nil {
		return slices.Repeat([]error{core.NotStored(err)}, len(msgs))
	}
	defer release()
	err = p.gate.Pass(ctx) // The confirm timeout bounds this wait.
	if err != nil {
		return slices.Repeat([]error{core.NotStored(fmt.Errorf("%w: %w", errAwaitsTurn, err))}, len(msgs))
	}
	pending := make([]int, len(msgs))
	for i := range pending {
		pending[i] = i
	}
	backoff := broker.Backoff{}
	for {
		p.send(ctx, exchange, key, msgs, pending, errs)
		pending = slices.DeleteFunc(pending, func(i int) bool { return !errors.Is(errs[i], confirm.ErrNacked) })
		if len(pending) == 0 || !backoff.Wait(waiting) {
			break
		}
	}
	if cmp.Or(errs...) == nil {
		return nil
	}
	return errs
}

var (
	errAwaitsTurn    = errors.New("the caller has left before the message was sent to rabbitmq")
	errAwaitsConfirm = errors.New("rabbitmq has not confirmed the message yet")
)

// publishResult is the broker's answer to the message at an index.
type publishResult struct {
	index int
	err   error
}

// send publishes the messages at the pending indexes, and waits for their confirms until ctx ends.
func (p *jobPublisher) send(ctx context.Context, exchange, key string, msgs []core.Message, pending []int, errs []error) {
	results := make(chan publishResult, len(pending))
	requests := make([]*confirm.Request, len(pending))
	immediate := make([]*confirm.Request, 0, len(pending))
	for n, i := range pending {
		errs[i] = errAwaitsConfirm
		m := msgs[i]
		request := &confirm.Request{Msg: newMessage(m), Cancel: ctx.Done(), Done: func(err error) { results <- publishResult{i, err} }}
		requests[n] = request
		if request.Msg.Priority == 0 { // a replayed message keeps its own priority
			request.Msg.Priority = priorityOf(&p.topology, m.Priority)
		}
		if m.Delay > 0 {
			p.delays.Add(request, m.Delay)
			continue
		}
		request.Exchange = exchange
		request.Key = key
		if p.topology.IsTopic {
			request.Key = m.Type
			request.NotMandatory = true
		}
		immediate = append(immediate, request)
	}
	p.immediate.Send(immediate...)
	p.awaitResults(ctx, results, len(pending), errs)
	for n, i := range pending {
		isAbandoned := errors.Is(errs[i], errAwaitsConfirm) || errors.Is(errs[i], core.ErrStale)
		switch mayBeStored := requests[n].MayBeStored(); {
		case isAbandoned && mayBeStored:
			errs[i] = fmt.Errorf("%w: %w", errAwaitsConfirm, ctx.Err())
		case isAbandoned:
			errs[i] = core.NotStored(fmt.Errorf("%w: %w", errAwaitsTurn, ctx.Err()))
		case !mayBeStored:
			errs[i] = core.NotStored(errs[i])
		case errors.Is(errs[i], confirm.ErrNacked) && exchange != "" && msgs[i].Delay <= 0:
			errs[i] = errPartlyDelivered(exchange)
		}
	}
}

// errPartlyDelivered replaces the nack of an exchange, so that the message is not sent again. RabbitMQ nacks if one
// queue refuses a message, and the other queues keep it.
func errPartlyDelivered(exchange string) error {
	return fmt.Errorf("%w: rabbitmq has answered with a nack, most likely because a queue that is bound to exchange %q is full and has reject-publish; "+
		"the other queues have the message, and get it again if it is published again", brokerops.ErrPartlyDelivered, exchange)
}

// awaitResults stores n results in errs. If ctx ends first, it closes the gate until the rest have come.
func (p *jobPublisher) awaitResults(ctx context.Context, results <-chan publishResult, n int, errs []error) {
	for missing := n; missing > 0; missing-- {
		select {
		case result := <-results: // the confirm timeout bounds this wait
			errs[result.index] = result.err
		case <-ctx.Done():
			p.gate.Abandon(missing, func() {
				for range missing {
					<-results
				}
			})
			return
		}
	}
}

// Close implements core.PublishPort.
func (p *jobPublisher) Close(ctx context.Context) error {
	if p.delays != nil {
		p.delays.Close(ctx)
	}
	p.immediate.Close(ctx)
	p.lease.Close(ctx)
	p.driver.closeIfUnused(ctx)
	return nil
}

// newMessage builds the AMQP message of a job. A replayed dead letter keeps its producer's
// headers and properties.
func newMessage(m core.Message) amqp091.Publishing {
	if dead, ok := m.Native.(*browse.Message); ok {
		return message.Copy(&dead.Delivery.Delivery, m.Body)
	}
	p := amqp091.Publishing{Headers: amqp091.Table{}, Body: m.Body, DeliveryMode: amqp091.Persistent, ContentType: message.ContentType}
	if len(m.ID) <= message.MaxShortString {
		p.MessageId = m.ID
	}
	if len(m.Type) <= message.MaxShortString {
		p.Type = m.Type
	}
	if event, ok := m.Native.(*brokerops.Event); ok {
		describeEvent(&p, event, m.Key)
	}
	return p
}
