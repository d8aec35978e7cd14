package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport/kafka/internal/dlq"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// DeadLetters are those of one group on one topic, to look at, replay and purge: what
// its dead topic has and its state topic does not say was replayed or purged. Nothing is
// ever taken out of the dead topic. Each call has connections of its own. It is safe for
// concurrent use.
type DeadLetters struct {
	driver *Driver
	store  *dlq.Store
}

var (
	_ deadletter.Opener = (*Driver)(nil)
	_ deadletter.Store  = (*DeadLetters)(nil)
	_ core.DeadSink     = (*DeadLetters)(nil)
)

// OpenDeadLetters opens the dead letters of b's group; nothing is connected yet. A dead
// topic that does not exist is empty.
func (d *Driver) OpenDeadLetters(_ context.Context, b core.Binding) (deadletter.Store, error) {
	t, err := d.topologyOf(b)
	if err != nil {
		return nil, err
	}
	return &DeadLetters{driver: d, store: d.deadLetterStore(b, t)}, nil
}

func (d *Driver) deadLetterStore(b core.Binding, t topology) *dlq.Store {
	return &dlq.Store{Cluster: d.clusterOf(b), Binding: b, Topics: t.Set, Local: func(to deadletter.Target) (topics.Set, bool) {
		if p, ok := to.(*port); ok && d.cluster.SameAs(&p.driver.cluster) {
			return p.topology.Set, true
		}
		return topics.Set{}, false
	}}
}

// Count implements deadletter.Store without reading a dead letter.
func (l *DeadLetters) Count(ctx context.Context) (int64, error) { return l.store.Count(ctx) }

// Visit implements deadletter.Store. Entries come oldest first by record timestamp.
func (l *DeadLetters) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	return l.store.Visit(ctx, visit)
}

// Store implements core.DeadSink, for dead letters that come from another queue.
func (l *DeadLetters) Store(ctx context.Context, records []*core.DeadRecord) []error {
	opened, err := l.driver.OpenPublisher(ctx, l.store.Binding)
	if err != nil {
		return slices.Repeat([]error{err}, len(records))
	}
	defer func() { _ = opened.Close(ctx) }() // every record has its result by then
	return opened.(*port).produce(ctx, len(records), func(i int) *kgo.Record {
		r := message.ImportedDeadLetter(records[i])
		r.Topic = l.store.Topics.Dead()
		return r
	})
}
