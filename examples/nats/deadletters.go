package nats

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

// OpenDeadLetters implements deadletter.Opener, which the dlq commands use.
func (d *Driver) OpenDeadLetters(ctx context.Context, b core.Binding) (deadletter.Store, error) {
	q, err := d.openQueue(ctx, b)
	return deadLetters{q}, err
}

// deadLetters reads the dead subject by sequence number, which consumes nothing.
type deadLetters struct{ *queue }

func (s deadLetters) Count(ctx context.Context) (int64, error) {
	counts, _, err := s.state(ctx)
	return counts[dead], err
}

func (s deadLetters) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	_, last, err := s.state(ctx)
	for next := uint64(1); err == nil; {
		var m *jetstream.RawStreamMsg
		m, err = s.stream.GetMsg(ctx, next, jetstream.WithGetMsgSubject(s.prefix+dead))
		if err != nil || m.Sequence > last {
			break
		}
		err = visit(page{s.stream, m.Sequence, deadletter.Read(m.Data)})
		next = m.Sequence + 1
	}
	if errors.Is(err, jetstream.ErrMsgNotFound) || errors.Is(err, deadletter.ErrEnough) {
		return nil
	}
	return err
}

// page holds a single dead letter.
type page struct {
	stream   jetstream.Stream
	sequence uint64
	entry    *deadletter.Entry
}

func (p page) Entries() []*deadletter.Entry { return []*deadletter.Entry{p.entry} }

func (p page) Remove(ctx context.Context, entries []*deadletter.Entry) (int, error) {
	if len(entries) == 0 {
		return 0, nil
	}
	if err := p.stream.DeleteMsg(context.WithoutCancel(ctx), p.sequence); err != nil {
		return 0, err
	}
	return 1, nil
}
