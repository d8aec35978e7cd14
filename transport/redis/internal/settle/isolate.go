package settle

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// Isolate implements core.Isolator. It atomically replaces a suspected poison job in the
// processing list with counted, a copy whose crash count is already raised.
func (s *Settler) Isolate(ctx context.Context, d *core.Delivery, counted []byte) (next *core.Delivery, err error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	done := make(chan struct{})
	if !s.enqueue(func() {
		defer close(done)
		next, err = s.isolate(d.Native.(*lease.Delivery), counted)
	}) {
		return nil, core.ErrClosed
	}
	// The attempts are bounded. Returning early could count a crash without the engine knowing.
	<-done
	return next, err
}

// isolate fails if the outcome is unknown. The next flush then updates d.Stored.
func (s *Settler) isolate(d *lease.Delivery, counted []byte) (*core.Delivery, error) {
	c := d.Owner
	if err := s.flush(c); err != nil {
		return nil, err
	}
	if known, err := knownResult(d); known {
		return nil, err
	}
	op := opIsolate
	if d.Found.N > 0 {
		op = opIsolate + suffixMoveCrashes
	}
	old, next := d.Stored, elementWithBody(s.q.Keys, d, counted)
	c.Track(next)
	var rejected error
	args := []any{c.ID, nil, 0, 0, 0, s.q.Keys.ScoreUnit, op, old, next, 0}
	err := s.send(c, fault.RedisIsolateAsked, &call{args: args, apply: func(r script.Reply) {
		if r.Codes[0] == script.OK {
			d.Stored = next
			c.Untrack(old)
		} else {
			rejected = s.record(d, r.Codes[0], r.Error)
			c.Untrack(next)
		}
	}})
	if err == nil {
		err = fault.At(fault.RedisIsolated)
	}
	switch {
	case c.IsLost():
		return nil, core.ErrStale
	case err != nil:
		if s.pending[c] == nil && d.Stored == old {
			c.Untrack(next) // the call did not run
		}
		return nil, err
	case rejected != nil:
		return nil, rejected
	}
	// A copy, because the engine needs the original body to undo the count.
	isolated := new(*d)
	isolated.Body = counted
	isolated.Claimed = d.Stored
	isolated.Native = isolated
	return &isolated.Delivery, nil
}

// StoreProgress puts their latest checkpoints into the jobs that are about to be requeued without a settlement.
// It queues that work, which Close waits for. After an error, the others keep their bodies.
func (s *Settler) StoreProgress(ctx context.Context) {
	s.enqueue(func() {
		for d, latest := range s.leases.Current().TakeProgress() {
			body := latest()
			if body == nil || ctx.Err() != nil {
				continue
			}
			_, err := s.isolate(d, body)
			if err != nil && !d.Removed {
				return
			}
		}
	})
}
