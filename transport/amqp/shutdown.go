package amqp

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
)

// Stop implements core.Source. It cancels the consumers and requeues the prefetched messages.
// Messages that would lose their position are left for Close.
func (s *source) Stop(ctx context.Context) error {
	err := s.cancelConsumers(ctx)
	if !s.requeuesOnClose() {
		s.requeueBuffered()
	}
	return err
}

func (s *source) requeueBuffered() {
	s.mu.Lock()
	buffered := s.buffer
	s.buffer = nil
	s.mu.Unlock()
	s.releaseEach(buffered, s.retain)
}

// requeuesOnClose reports whether messages are requeued by closing the channel, which keeps their
// order. A single active consumer stays active until then.
func (s *source) requeuesOnClose() bool { return !s.nackInPlace || s.topology.SingleActive }

func (s *source) cancelConsumers(ctx context.Context) error {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	return s.consumers.Stop(ctx)
}

// Close implements core.Source.
func (s *source) Close(ctx context.Context) error {
	s.closeOnce.Do(func() {
		defer s.driver.sources.Delete(s)
		err := s.cancelConsumers(ctx)
		s.closeErr = errors.Join(err, s.releaseAll(ctx), s.flushAcks(ctx))
		s.teardown(ctx)
	})
	return s.closeErr
}

// releaseAll releases the unsettled jobs and waits for the settlements in flight until ctx ends.
// Jobs that may be requeued are left to the channel's close, which keeps their order.
func (s *source) releaseAll(ctx context.Context) error {
	s.mu.Lock()
	left := s.buffer
	s.buffer = nil
	for h := range s.inFlight {
		left = append(left, h)
	}
	clear(s.inFlight)
	s.mu.Unlock()
	slices.SortFunc(left, byArrival)
	var mu sync.Mutex
	var failed error
	for _, h := range left {
		switch {
		case h.Settling.Load():
			continue
		case s.mayRequeue(h):
			s.driver.redeliveries.Requeued(s.binding.Queue, &h.Delivery)
			continue
		}
		s.release(h, nil, func(err error) {
			if err != nil && !errors.Is(err, core.ErrStale) { // a stale job is already requeued
				mu.Lock()
				defer mu.Unlock()
				failed = errors.Join(failed, err)
			}
		})
	}
	if !notify.Wait(ctx, s.settling.Zero()) {
		return context.Cause(ctx)
	}
	mu.Lock()
	defer mu.Unlock()
	return failed
}

// flushAcks waits until the queue has applied all acks, and releases any message that the flush
// receives. That message may just have been requeued, and a second redelivery would get it
// isolated.
func (s *source) flushAcks(ctx context.Context) error {
	defer s.consuming.KillAfter(ctx)()
	taken := s.consumers.Flush()
	s.mu.Lock()
	s.buffer = taken
	s.mu.Unlock()
	return s.releaseAll(ctx)
}

// teardown closes the source's channels and connections, also after a failed open.
func (s *source) teardown(ctx context.Context) {
	if s.stopMonitors != nil {
		s.stopMonitors()
		s.monitors.Wait()
	}
	if s.delays != nil {
		s.delays.Close(ctx)
	}
	for _, p := range []*confirm.Publisher{s.toJobQueue, s.toDeadQueue} {
		if p != nil {
			p.Close(ctx)
		}
	}
	s.consumers.Close(ctx)
	if s.consuming != nil {
		s.consuming.Close(ctx)
	}
	if s.publishing != nil {
		s.publishing.Close(ctx)
	}
	if s.keepAlive != nil {
		s.keepAlive.Close(ctx)
	}
	s.driver.closeIfUnused(ctx)
	<-s.settling.Zero() // the remaining settlements have failed
}
