package amqp

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/delay"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// port publishes jobs of one queue.
type port struct {
	topology topology.Topology
	link     *broker.Link
	now      *confirm.Publisher
	delays   *delay.Store
	timeout  time.Duration
}

var (
	_ core.PublishPort   = (*port)(nil)
	_ deadletter.Reviver = (*port)(nil)
)

// OpenPublisher implements core.Driver. It declares the queue, so that jobs can be
// published before any consumer has run.
func (d *Driver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return nil, err
	}
	t := newTopology(b, o)
	l, err := d.dialer.OpenLink(ctx, nameOf(b, "publisher"), func(*broker.Link) {})
	if err != nil {
		return nil, err
	}
	p := &port{topology: t, link: l, timeout: o.ConfirmTimeout, now: confirm.NewPublisher(l, o.ConfirmTimeout, t.Declare)}
	c, err := l.Wait(ctx)
	if err == nil {
		err = t.Declare(c)
	}
	if err == nil {
		p.delays = delay.NewStore(t, l, o.ConfirmTimeout)
		err = t.DeclareDelays(c)
	}
	if err != nil {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), broker.CallTimeout)
		defer cancel()
		_ = p.Close(closing)
		return nil, err
	}
	d.logRisks(ctx, c, t, b)
	return p, nil
}

// Publish implements core.PublishPort. While the broker is away, or cannot store a
// message just now, it waits and tries again, as long as for a confirm.
func (p *port) Publish(ctx context.Context, msgs []core.Message) []error {
	return p.publish(ctx, p.topology.Route.Exchange, p.topology.Route.Key, msgs)
}

// PublishRevived implements deadletter.Reviver: what is replayed is for this queue, while
// an exchange may have others bound to it, whose jobs did not fail.
func (p *port) PublishRevived(ctx context.Context, msgs []core.Message) []error {
	return p.publish(ctx, "", p.topology.Queue, msgs)
}

func (p *port) publish(ctx context.Context, exchange, key string, msgs []core.Message) []error {
	if len(msgs) == 0 {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	errs := make([]error, len(msgs))
	if _, err := p.link.Wait(waiting); err != nil {
		for i := range errs {
			errs[i] = err
		}
		return errs
	}
	open := make([]int, len(msgs))
	for i := range open {
		open[i] = i
	}
	pause := broker.Backoff{}
	for {
		p.send(exchange, key, msgs, open, errs)
		open = slices.DeleteFunc(open, func(i int) bool { return !errors.Is(errs[i], confirm.ErrNacked) })
		if len(open) == 0 || !pause.Wait(waiting) {
			break
		}
	}
	if !slices.ContainsFunc(errs, func(err error) bool { return err != nil }) {
		return nil
	}
	return errs
}

// send publishes those of msgs that are open and waits for the broker's word on each.
func (p *port) send(exchange, key string, msgs []core.Message, open []int, errs []error) {
	var answers sync.WaitGroup
	answers.Add(len(open))
	now := make([]*confirm.Request, 0, len(open))
	for _, i := range open {
		done := func(err error) {
			errs[i] = err
			answers.Done()
		}
		m := msgs[i]
		msg := newMessage(m)
		if msg.Priority == 0 { // not its producer's own
			msg.Priority = priorityOf(&p.topology, m.Priority)
		}
		if m.Delay > 0 {
			p.delays.Add(&confirm.Request{Msg: msg, Done: done}, m.Delay)
			continue
		}
		now = append(now, &confirm.Request{Exchange: exchange, Key: key, Msg: msg, Done: done})
	}
	p.now.Send(now...)
	answers.Wait() // every confirm has a time limit
}

// Close implements core.PublishPort.
func (p *port) Close(ctx context.Context) error {
	if p.delays != nil {
		p.delays.Close(ctx)
	}
	p.now.Close(ctx)
	p.link.Close(ctx)
	return nil
}

// newMessage is a job that is published, or that was a dead letter: then it keeps the headers
// and properties of its producer.
func newMessage(m core.Message) amqp091.Publishing {
	if g, ok := m.Native.(*browse.Message); ok {
		return message.Copy(&g.Delivery.Delivery, m.Body)
	}
	p := amqp091.Publishing{Headers: amqp091.Table{}, Body: m.Body, DeliveryMode: amqp091.Persistent, ContentType: message.ContentType}
	if len(m.ID) <= message.MaxShortString {
		p.MessageId = m.ID
	}
	if len(m.Type) <= message.MaxShortString {
		p.Type = m.Type
	}
	return p
}
