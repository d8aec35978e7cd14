package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/transport/kafka/internal/dlq"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// deadLetters lists, replays and purges the dead letters of one group on one topic. Records
// stay in the dead-letter topic, and a state topic marks those that were replayed or purged.
// It is safe for concurrent use.
type deadLetters struct {
	driver *Driver
	store  *dlq.Store
}

var (
	_ deadletter.Opener = (*Driver)(nil)
	_ deadletter.Store  = (*deadLetters)(nil)
	_ core.DeadSink     = (*deadLetters)(nil)
)

// OpenDeadLetters returns the dead letters of b's group without connecting. A dead-letter
// topic that does not exist counts as empty.
func (d *Driver) OpenDeadLetters(_ context.Context, b core.Binding) (deadletter.Store, error) {
	cfg, err := d.configOf(b)
	if err != nil {
		return nil, err
	}
	local := func(to deadops.Target) (topics.Set, bool) {
		if p, ok := to.(*publisher); ok && d.cluster.SameAs(&p.driver.cluster) {
			return p.cfg.Set, true
		}
		return topics.Set{}, false
	}
	return &deadLetters{driver: d, store: &dlq.Store{Config: cfg, Local: local}}, nil
}

// Count implements deadletter.Store without reading a dead letter.
func (l *deadLetters) Count(ctx context.Context) (int64, error) { return l.store.Count(ctx) }

// Visit implements deadletter.Store. Entries come oldest first by record timestamp.
func (l *deadLetters) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	return l.store.Visit(ctx, visit)
}

// Store implements core.DeadSink, for dead letters that come from another queue.
func (l *deadLetters) Store(ctx context.Context, records []*core.DeadRecord) []error {
	opened, err := l.driver.OpenPublisher(ctx, l.store.Binding)
	if err != nil {
		return slices.Repeat([]error{err}, len(records))
	}
	defer func() { _ = opened.Close(ctx) }() // every record has its result by then
	letters := make([]*kgo.Record, len(records))
	for i, record := range records {
		letters[i] = message.ImportedDeadLetter(record)
		letters[i].Topic = l.store.Dead()
	}
	return opened.(*publisher).produce(ctx, letters)
}
