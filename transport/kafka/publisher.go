package kafka

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/deadops"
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
	sender *producer.Sender
	// callers counts the publishes that wait for the broker.
	callers atomic.Int64
}

var (
	_ core.PublishPort = (*publisher)(nil)
	_ deadops.Reviver  = (*publisher)(nil)
)

// OpenPublisher implements core.Driver. It creates the topics, so that jobs can be
// published before any consumer has run.
func (d *Driver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	cfg, err := d.configOf(b)
	if err != nil {
		return nil, err
	}
	if b.IsTopic {
		return d.openTopic(ctx, cfg)
	}
	info, err := ensureToPublish(cfg, func(adm *cluster.Admin) (topics.Info, error) { return cfg.Ensure(ctx, adm, false) })
	if err != nil {
		return nil, err
	}
	// Most publishers of a host never publish, so they get no client yet.
	sender := producer.NewSender(cfg.Cluster, b, nil, info.MaxBytes, producer.PublishTimeout)
	return &publisher{driver: d, cfg: cfg, guard: d.guardOf(cfg), sender: sender}, nil
}

// ensureToPublish calls ensure, and logs its findings.
func ensureToPublish(cfg *queue.Config, ensure func(*cluster.Admin) (topics.Info, error)) (info topics.Info, err error) {
	err = cfg.UseAdmin(func(adm *cluster.Admin) (err error) {
		info, err = ensure(adm)
		return err
	})
	if err != nil {
		return info, err
	}
	warnOfTopic(cfg.Binding, info.Refused)
	warnOfShortfalls(cfg.Binding, info.Shortfalls)
	for _, problem := range info.Problems {
		if risk, ok := problem.Risk(); ok {
			risk.Log(cfg.Binding.Logger)
		}
	}
	return info, nil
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
			errs[i] = core.NotStored(refusal)
		}
	}
	return errs
}

// PublishRevived implements deadops.Reviver. Replayed jobs go to the group's due topic,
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
	records := make([]*kgo.Record, len(msgs))
	for i, m := range msgs {
		records[i] = newRecord(m)
		route(records[i], m.Delay)
	}
	return p.produce(ctx, records)
}

// produce returns nil if all records are confirmed.
func (p *publisher) produce(ctx context.Context, records []*kgo.Record) []error {
	p.callers.Add(1)
	defer p.callers.Add(-1)
	errs := p.sender.SendAll(ctx, records)
	if cmp.Or(errs...) == nil {
		return nil
	}
	return errs
}

// Close implements core.PublishPort.
func (p *publisher) Close(ctx context.Context) error {
	defer p.sender.Close()
	if p.callers.Load() == 0 { // Any buffered record belongs to a publish that has failed.
		return nil
	}
	return p.sender.Flush(ctx)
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
