package kafka

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport/kafka/internal/dlq"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
)

// port publishes jobs of one queue.
type port struct {
	driver   *Driver
	topology topology
	client   *kgo.Client
	sender   *producer.Sender
}

var (
	_ core.PublishPort   = (*port)(nil)
	_ deadletter.Reviver = (*port)(nil)
)

// OpenPublisher implements core.Driver. It creates the topics, so that jobs can be
// published before any consumer has run.
func (d *Driver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	t, err := d.topologyOf(b)
	if err != nil {
		return nil, err
	}
	seen, err := d.ensureTopics(ctx, b, false)
	if err != nil {
		return nil, err
	}
	for _, problem := range seen.Problems {
		if risk, ok := problem.Risk(); ok {
			risk.Log(b.Logger)
		}
	}
	client, err := d.openClient(b, "publisher", producer.Options(seen.MaxBytes, publishTimeout)...)
	if err != nil {
		return nil, err
	}
	return &port{driver: d, topology: t, client: client, sender: producer.NewSender(d.clusterOf(b), b, client, publishTimeout)}, nil
}

// Publish implements core.PublishPort.
func (p *port) Publish(ctx context.Context, msgs []core.Message) []error {
	return p.publish(ctx, msgs, func(r *kgo.Record, delay time.Duration) {
		r.Topic = p.topology.Topic
		if delay > 0 {
			p.later(r, delay)
		}
	})
}

// PublishRevived implements deadletter.Reviver: the jobs go to the group's due store,
// since the main topic belongs to every group.
func (p *port) PublishRevived(ctx context.Context, msgs []core.Message) []error {
	return p.publish(ctx, msgs, p.later)
}

// later makes a new record one that waits.
func (p *port) later(r *kgo.Record, delay time.Duration) {
	message.AddAttempt(r)
	p.topology.Route(r, time.Now().Add(delay), delay)
}

func (p *port) publish(ctx context.Context, msgs []core.Message, place func(*kgo.Record, time.Duration)) []error {
	return p.produce(ctx, len(msgs), func(i int) *kgo.Record {
		r := newRecord(msgs[i])
		place(r, msgs[i].Delay)
		return r
	})
}

// produce sends n records and returns their errors, or nil if all are confirmed.
func (p *port) produce(ctx context.Context, n int, record func(i int) *kgo.Record) []error {
	errs := make([]error, n)
	var failed atomic.Bool
	var answers sync.WaitGroup
	answers.Add(n)
	for i := range n {
		p.sender.Send(ctx, record(i), func(err error) {
			if errs[i] = err; err != nil {
				failed.Store(true)
			}
			answers.Done()
		})
	}
	answers.Wait() // each record has a time limit
	if failed.Load() {
		return errs
	}
	return nil
}

// Close implements core.PublishPort.
func (p *port) Close(ctx context.Context) error {
	err := p.client.Flush(ctx)
	p.sender.Close()
	p.client.Close()
	return err
}

// newRecord is a job that is published, or that was a dead letter (of another cluster, see
// package dlq): then it keeps its key and the headers of its producer.
func newRecord(m core.Message) *kgo.Record {
	if g, ok := m.Native.(*dlq.Letter); ok {
		return message.Copy(g.Record, m.Body)
	}
	r := &kgo.Record{Value: m.Body}
	if m.Key != "" {
		r.Key = []byte(m.Key)
	}
	return r
}
