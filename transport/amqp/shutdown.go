package amqp

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
)

// Stop implements core.Source: the consumer is cancelled, and what it had been sent
// and nobody has seen goes back, for others to take. Where it would lose its place it
// waits for Close.
func (s *source) Stop(ctx context.Context) error {
	err := s.quieten(ctx)
	if !s.holdsBack() {
		s.giveBack()
	}
	return err
}

// giveBack returns to the queue what the engine has not been given.
func (s *source) giveBack() {
	s.mu.Lock()
	back := s.ready
	s.ready = nil
	s.mu.Unlock()
	s.spare(back, s.retain)
}

// holdsBack says whether what is given back waits for the end of the channel: that
// keeps every place. A single active consumer keeps its queue until then.
func (s *source) holdsBack() bool { return !s.requeues || s.topology.SingleActive }

// quieten makes nothing more come.
func (s *source) quieten(ctx context.Context) error {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	return s.work.Stop(ctx)
}

// Close implements core.Source.
func (s *source) Close(ctx context.Context) error {
	s.closing.Do(func() {
		defer s.driver.open.remove(s)
		err := s.quieten(ctx)
		s.failed = errors.Join(err, s.releaseAll(ctx), s.releaseLast(ctx))
		s.end(ctx)
	})
	return s.failed
}

// releaseAll gives back what the engine has not settled and waits for every
// settlement under way, at most until ctx ends. What keeps its count when it is
// returned is left to the end of the channel, which returns it in order.
func (s *source) releaseAll(ctx context.Context) error {
	s.mu.Lock()
	left := s.ready
	s.ready = nil
	for h := range s.given {
		left = append(left, h)
	}
	clear(s.given)
	s.mu.Unlock()
	slices.SortFunc(left, sent)
	var mu sync.Mutex
	var failed error
	for _, h := range left {
		switch {
		case h.Settling.Load():
			continue
		case s.mayRequeue(h):
			s.driver.pardons.Returned(s.binding.Queue, &h.Delivery)
			continue
		}
		s.release(h, nil, func(err error) {
			if err != nil && !errors.Is(err, core.ErrStale) { // stale: the broker has it
				mu.Lock()
				defer mu.Unlock()
				failed = errors.Join(failed, err)
			}
		})
	}
	select {
	case <-s.busy.Zero():
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	mu.Lock()
	defer mu.Unlock()
	return failed
}

// releaseLast makes sure that the queue has carried out what was settled, and gives back
// what is delivered by that: it may have come back a moment ago, and twice makes a suspect.
func (s *source) releaseLast(ctx context.Context) error {
	defer s.consuming.KillAfter(ctx)()
	taken := s.work.Flush()
	s.mu.Lock()
	s.ready = taken
	s.mu.Unlock()
	return s.releaseAll(ctx)
}

// end frees everything that open made.
func (s *source) end(ctx context.Context) {
	if s.stopMonitors != nil {
		s.stopMonitors()
		defer s.monitors.Wait() // closing the links ends their calls
	}
	if s.delays != nil {
		s.delays.Close(ctx)
	}
	for _, p := range []*confirm.Publisher{s.back, s.buried} {
		if p != nil {
			p.Close(ctx)
		}
	}
	s.work.Close(ctx)
	for _, l := range []*broker.Link{s.consuming, s.publishing} {
		if l != nil {
			l.Close(ctx)
		}
	}
	<-s.busy.Zero() // whatever was under way has failed by now
}
