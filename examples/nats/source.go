package nats

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

// pullWait is the length of one long poll. A pull is never abandoned, because a
// message on its way would stay locked until AckWait. So this also bounds a stop.
const pullWait = 250 * time.Millisecond

// source implements core.Source.
type source struct {
	queue    *queue
	jobs     jetstream.Consumer
	promoter jetstream.ConsumeContext
	stopped  atomic.Bool
	settling sync.WaitGroup

	mu sync.Mutex
	// unsettled is keyed by stream sequence number.
	unsettled map[uint64]*lease
}

// OpenSource implements core.Driver.
func (d *Driver) OpenSource(ctx context.Context, b core.Binding, notices core.Notices) (core.Source, error) {
	q, err := d.openQueue(ctx, b)
	if err != nil {
		return nil, err
	}
	jobs, err := q.consumer(ctx, ready)
	if err != nil {
		return nil, err
	}
	waiting, err := q.consumer(ctx, delayed)
	if err != nil {
		return nil, err
	}
	promoter, err := waiting.Consume(func(m jetstream.Msg) {
		if err := q.promote(m); err != nil {
			b.Logger.Warn("nats.promote_failed", "error", err)
		}
	}, jetstream.PullMaxMessages(64))
	if err != nil {
		return nil, err
	}
	notices.State(core.Status{Ready: true})
	return &source{queue: q, jobs: jobs, promoter: promoter, unsettled: map[uint64]*lease{}}, nil
}

func (s *source) Capabilities() core.Capabilities {
	return core.Capabilities{Delay: core.SupportEmulated}
}

func (s *source) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	for ctx.Err() == nil && !s.stopped.Load() {
		deliveries, err := s.collect(s.jobs.FetchNoWait(limit))
		if len(deliveries) == 0 && err == nil {
			deliveries, err = s.collect(s.jobs.Fetch(1, jetstream.FetchMaxWait(pullWait)))
		}
		if len(deliveries) > 0 {
			return deliveries, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *source) collect(batch jetstream.MessageBatch, err error) ([]*core.Delivery, error) {
	if err != nil {
		return nil, err
	}
	var deliveries []*core.Delivery
	for m := range batch.Messages() {
		meta, err := m.Metadata()
		if err != nil {
			return deliveries, err
		}
		l := newLease(m, meta.Sequence.Stream, s.LeaseDuration())
		context.AfterFunc(l.expired, func() { s.forget(l) })
		s.mu.Lock()
		s.unsettled[l.sequence] = l
		s.mu.Unlock()
		deliveries = append(deliveries, &core.Delivery{
			Body:   m.Data(),
			Ref:    fmt.Sprintf("%s/%d", meta.Stream, meta.Sequence.Stream),
			Lost:   l.expired.Done(),
			Native: l,
		})
	}
	return deliveries, batch.Error()
}

func (s *source) Settle(batch []core.Settlement, done func(int, error)) {
	s.settling.Go(func() {
		for i, item := range batch {
			done(i, s.finish(item))
		}
	})
}

// settle maps the core's decision to JetStream. It knows no retry rule.
func (q *queue) settle(m jetstream.Msg, item core.Settlement) error {
	switch {
	case item.Verdict == core.VerdictDone:
		return q.reply(m, "+ACK")
	case item.Verdict == core.VerdictDead:
		return q.replace(m, &natsgo.Msg{Subject: q.prefix + dead, Data: deadletter.Append(nil, item.Dead)})
	case item.Next == nil: // VerdictRelease of an unchanged job
		return q.reply(m, "-NAK")
	}
	return q.replace(m, q.message(item.Next, item.Delay))
}

// finish settles a delivery, unless its lease has expired.
func (s *source) finish(item core.Settlement) error {
	l := item.D.Native.(*lease)
	if l.expired.Err() != nil {
		return core.ErrStale
	}
	if err := s.queue.settle(l, item); err != nil {
		return err
	}
	l.timer.Stop()
	s.forget(l)
	return nil
}

func (s *source) forget(l *lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsettled[l.sequence] == l { // a requeued job may be back already
		delete(s.unsettled, l.sequence)
	}
}

func (s *source) Stop(context.Context) error {
	s.stopped.Store(true)
	return nil
}

// Close requeues the unsettled jobs in their original order.
func (s *source) Close(ctx context.Context) error {
	drained := s.promoter.Closed()
	s.promoter.Drain()
	select {
	case <-drained:
	case <-ctx.Done():
	}
	s.settling.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	for _, sequence := range slices.Sorted(maps.Keys(s.unsettled)) {
		err = errors.Join(err, s.queue.reply(s.unsettled[sequence], "-NAK"))
	}
	clear(s.unsettled)
	return err
}
