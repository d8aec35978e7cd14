package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// How long a record waits that could not move on, and one that is too large for where it
// has to go.
const (
	hopPause   = time.Second
	largePause = 30 * time.Second
)

// mostMoved is how many records of a partition have moved on, or are about to, and no
// commit says so: as many may move once more, and run twice, when the broker goes.
const mostMoved = 128

// due is called by the window with what its time has come for: jobs of the due store, and
// those that are held in their place, can be handed out, those of a tier move on.
func (s *source) due(entries []*entry) {
	now := time.Now()
	hops := map[*partition]bool{}
	var late []time.Duration
	s.mu.Lock()
	for _, e := range entries {
		switch p := e.part; {
		case p.gone || p.revoking:
		case p.kind == kindDue:
			p.ready = append(p.ready, e)
			if due := message.Due(e.record); !due.IsZero() {
				late = append(late, now.Sub(due))
			}
		case p.kind == kindJobs:
			p.putBack(e)
			late = append(late, now.Sub(time.UnixMilli(e.hold.Due)))
		default:
			p.hops = append(p.hops, e)
			hops[p] = true
		}
	}
	s.mu.Unlock()
	wake(s.wake)
	for _, wait := range late {
		s.notices.Event(&core.Event{Kind: core.EventDelayLate, N: 1, Wait: wait})
	}
	for p := range hops {
		s.moveOn(p)
	}
}

// moveOn moves on what waits for that in a partition, as much as may be at once.
func (s *source) moveOn(p *partition) {
	s.mu.Lock()
	var next []*entry
	if !p.gone && !p.revoking {
		next = p.hops[:min(len(p.hops), mostMoved-p.moved)]
		p.hops = p.hops[len(next):]
		p.moved += len(next)
		p.moving.Add(len(next))
	}
	s.mu.Unlock()
	for _, e := range next {
		s.hop(e)
	}
}

// endHop makes room for the next one.
func (s *source) endHop(p *partition) {
	s.mu.Lock()
	p.moved--
	s.mu.Unlock()
	s.moveOn(p)
}

// hopped notes that a record has moved on. A commit that fails is made again, and until one
// is taken nothing comes in its place.
func (s *source) hopped(e *entry) {
	s.finish(e, func(err error) {
		switch {
		case errors.Is(err, core.ErrStale): // the next owner moves on the rest; s.mu may be held
		case err != nil:
			s.hopped(e)
		default:
			s.endHop(e.part)
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(e.part.hops) > 0 {
		e.part.member.commitSoonLocked(e.part)
	}
}

// hop moves a record on to where it has to wait now.
func (s *source) hop(e *entry) {
	s.whileOurs(e, func(err error) {
		switch {
		case errors.Is(err, core.ErrStale): // the next owner moves it
			e.part.moving.Done()
			return
		case err != nil:
			s.hopLater(e, hopPause)
			e.part.moving.Done()
			s.endHop(e.part)
			return
		}
		r, due := message.Forward(e.record), message.Due(e.record)
		s.topology.Route(r, due, time.Until(due))
		s.sender.Send(context.Background(), r, func(err error) {
			defer e.part.moving.Done()
			s.health.report(partMove, moveFault(err))
			switch {
			case err == nil:
				s.hopped(e)
				return
			case errors.Is(err, core.ErrTooLarge):
				s.binding.Logger.Error("kafka.move", "ref", message.Ref(e.record), "error", err)
				s.hopLater(e, largePause)
			default:
				s.hopLater(e, hopPause)
			}
			s.endHop(e.part)
		})
	})
}

func (s *source) hopLater(e *entry, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !e.part.gone && !e.part.revoking {
		s.window.Add(time.Now().Add(pause), e)
	}
}

// awaitMoves waits for the broker's word on what is moving on from partitions that are given up:
// their next owner would move it once more.
func awaitMoves(ctx context.Context, parts []*partition) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, p := range parts {
			p.moving.Wait()
		}
	}()
	wait(ctx, done)
}
