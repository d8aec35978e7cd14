package drivertest

import (
	"bytes"
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
)

// port publishes into one queue.
type port struct {
	d       *MemoryDriver
	binding core.Binding
}

var _ core.PublishPort = (*port)(nil)

func (p *port) Publish(ctx context.Context, msgs []core.Message) []error {
	errs := make([]error, len(msgs))
	for i := range msgs {
		errs[i] = p.publish(ctx, &msgs[i])
	}
	if cmp.Or(errs...) == nil {
		return nil
	}
	return errs
}

func (p *port) publish(ctx context.Context, msg *core.Message) error {
	m := p.d.m
	if ctx.Err() != nil {
		return core.NotStored(ctx.Err())
	}
	f := m.match(OpPublish, msg.Body)
	if err := f.wait(ctx, nil); err != nil {
		return core.NotStored(err)
	}
	if err := f.before(); err != nil {
		return core.NotStored(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case p.d.crashed:
		return core.NotStored(errCrashed)
	case m.down:
		return core.NotStored(errDown)
	case m.shape.MaxSize > 0 && len(msg.Body) > m.shape.MaxSize:
		return core.ErrTooLarge
	}
	stored := &message{body: bytes.Clone(msg.Body), key: msg.Key}
	if p.binding.Priority == core.PriorityLevels {
		stored.priority = msg.Priority
	}
	m.queue(p.binding.Queue).add(stored, msg.Delay)
	return f.after()
}

func (p *port) Close(context.Context) error { return nil }
