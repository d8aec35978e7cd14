package amqp

import (
	"context"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
)

// deadPage is a run of neighbours of a dead queue. An entry's Native is its grave.
type deadPage struct {
	reader  *browse.Reader
	entries []*deadletter.Entry
}

var _ deadletter.Page = (*deadPage)(nil)

// Entries are those of the page, oldest first.
func (p *deadPage) Entries() []*deadletter.Entry { return p.entries }

// Remove acks the entries, each one alone unless all before it are acked too. It
// does not end with ctx, for then nobody would know what it did.
func (p *deadPage) Remove(_ context.Context, entries []*deadletter.Entry) (int, error) {
	messages := make([]*browse.Message, len(entries))
	for i, e := range entries {
		messages[i] = e.Native.(*browse.Message)
	}
	return p.reader.Remove(messages)
}
