package dlq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// entryPage is a batch of consecutive dead letters.
type entryPage struct {
	writer  *writer
	entries []*deadletter.Entry
}

var (
	_ deadletter.Page = (*entryPage)(nil)
	_ deadops.Mover   = (*entryPage)(nil)
)

// Entries returns the page's entries, oldest first.
func (p *entryPage) Entries() []*deadletter.Entry { return p.entries }

// Remove marks the entries in one transaction.
func (p *entryPage) Remove(ctx context.Context, entries []*deadletter.Entry) (int, error) {
	return p.writer.mark(ctx, entries, nil)
}

// Move marks the entries and puts the messages into the target's due topic in one
// transaction, where the target is on the same cluster.
func (p *entryPage) Move(ctx context.Context, to deadops.Target, entries []*deadletter.Entry, msgs []core.Message) (int, error) {
	target, ok := p.writer.store.Local(to)
	if !ok {
		return 0, cmp.Or(p.writer.acquireLock(ctx), errors.ErrUnsupported)
	}
	jobs := make([]*kgo.Record, len(msgs))
	now := time.Now()
	for i, m := range msgs {
		jobs[i] = message.NextAttempt(entries[i].Native.(*Letter).Record, m.Body)
		target.RouteDue(jobs[i], now)
	}
	moved, err := p.writer.mark(ctx, entries, jobs)
	if errors.Is(err, core.ErrTooLarge) {
		err = fmt.Errorf("topic %s rejects one of the jobs from %s to %s as too large: replay it to another process with --id and --to, or raise the topic's max.message.bytes: %w",
			target.Due(), entries[0].ID, entries[len(entries)-1].ID, err)
	}
	return moved, err
}
