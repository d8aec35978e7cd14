package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/dlq"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// publisher produces the jobs of one queue.
type publisher struct {
	driver *Driver
	cfg    *queue.Config
	guard  *groupGuard

	// Most publishers of a host never publish, so the client is created on first use.
	maxBytes map[string]int32
	opening  sync.Once
	openErr  error
	client   *kgo.Client
	sender   *producer.Sender
	// callers counts the publishes that wait for the broker.
	callers atomic.Int64
}

var (
	_ core.PublishPort   = (*publisher)(nil)
	_ deadletter.Reviver = (*publisher)(nil)
)

// OpenPublisher implements core.Driver. It creates the topics, so that jobs can be
// published before any consumer has run.
func (d *Driver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	cfg, err := d.configOf(b)
	if err != nil {
		return nil, err
	}
	var info topics.Info
	err = cfg.UseAdmin(func(adm *cluster.Admin) (err error) {
		info, err = cfg.Ensure(ctx, adm, false)
		return err
	})
	if err != nil {
		return nil, err
	}
	warnOfTopic(b, info.Refused)
	for _, problem := range info.Problems {
		if risk, ok := problem.Risk(); ok {
			risk.Log(b.Logger)
		}
	}
	return &publisher{driver: d, cfg: cfg, guard: d.guardOf(cfg), maxBytes: info.MaxBytes}, nil
}

func (p *publisher) open() {
	options := append(producer.Options(p.maxBytes, producer.PublishTimeout), producer.Compression())
	p.client, p.openErr = p.cfg.Client("publisher", options...)
	if p.openErr == nil {
		p.sender = producer.NewSender(p.cfg.Cluster, p.cfg.Binding, p.client, producer.PublishTimeout)
	}
}

// Publish implements core.PublishPort. Jobs go to the due topic if the process only reads its job
// topics.
func (p *publisher) Publish(ctx context.Context, msgs []core.Message) []error {
	if slices.ContainsFunc(msgs, func(m core.Message) bool { return m.Delay > 0 }) {
		if err := p.guard.check(ctx); err != nil {
			return refuseDelayed(msgs, err)
		}
	}
	return p.publish(ctx, msgs, func(r *kgo.Record, delay time.Duration) {
		r.Topic = p.cfg.Inbox()
		if delay > 0 {
			p.routeDelayed(r, delay)
		}
	})
}

func refuseDelayed(msgs []core.Message, refusal error) []error {
	errs := slices.Repeat([]error{core.ErrNotSent}, len(msgs))
	for i, m := range msgs {
		if m.Delay > 0 {
			errs[i] = refusal
		}
	}
	return errs
}

// PublishRevived implements deadletter.Reviver. Replayed jobs go to the group's due topic,
// because other groups read the job topic too.
func (p *publisher) PublishRevived(ctx context.Context, msgs []core.Message) []error {
	if p.guard.check(ctx) != nil { // Only the job topic leads to the workers.
		return p.Publish(ctx, msgs)
	}
	return p.publish(ctx, msgs, p.routeDelayed)
}

func (p *publisher) routeDelayed(r *kgo.Record, delay time.Duration) {
	message.AddAttempt(r)
	p.cfg.Route(r, time.Now().Add(delay), delay)
}

func (p *publisher) publish(ctx context.Context, msgs []core.Message, route func(*kgo.Record, time.Duration)) []error {
	return p.produce(ctx, len(msgs), func(i int) *kgo.Record {
		r := newRecord(msgs[i])
		route(r, msgs[i].Delay)
		return r
	})
}

// abandonDelay is how long a record outlives its caller's context. With that record, the client fails all buffered ones of
// its partition, also those of other callers. So a working broker gets the time to answer, and only a stalled one loses them.
const abandonDelay = time.Second

// produce sends n records and returns their errors, or nil if all are confirmed.
func (p *publisher) produce(ctx context.Context, n int, record func(i int) *kgo.Record) []error {
	p.opening.Do(p.open)
	if p.openErr != nil {
		return slices.Repeat([]error{p.openErr}, n)
	}
	p.callers.Add(1)
	defer p.callers.Add(-1)
	type result struct {
		index int
		err   error
	}
	results := make(chan result, n)
	sending, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(abandonDelay, giveUp) })
	for i := 0; i < n && ctx.Err() == nil; i++ {
		p.sender.Send(sending, record(i), func(err error) { results <- result{index: i, err: err} })
	}
	errs := make([]error, n)
	isAnswered := make([]bool, n)
	for range n {
		select {
		case r := <-results: // each record has a delivery timeout
			errs[r.index] = r.err
			isAnswered[r.index] = true
		case <-ctx.Done():
			return failUnanswered(errs, isAnswered, fmt.Errorf("topic %s: %w", p.cfg.Inbox(), ctx.Err()))
		}
	}
	stop()
	if cmp.Or(errs...) == nil {
		return nil
	}
	return errs
}

func failUnanswered(errs []error, isAnswered []bool, err error) []error {
	for i := range errs {
		if !isAnswered[i] {
			errs[i] = err
		}
	}
	return errs
}

// Close implements core.PublishPort.
func (p *publisher) Close(ctx context.Context) error {
	p.opening.Do(func() { p.openErr = core.ErrClosed })
	if p.openErr != nil {
		return nil
	}
	var err error
	if p.callers.Load() > 0 { // Any other buffered record belongs to a publish that has failed.
		err = p.client.Flush(ctx)
	}
	p.sender.Close()
	p.client.Close()
	return err
}

// newRecord encodes a job. A dead letter from another Kafka cluster keeps its key and user
// headers.
func newRecord(m core.Message) *kgo.Record {
	if letter, ok := m.Native.(*dlq.Letter); ok {
		return message.Copy(letter.Record, m.Body)
	}
	r := &kgo.Record{Value: m.Body}
	if m.Key != "" {
		r.Key = []byte(m.Key)
	}
	return r
}
