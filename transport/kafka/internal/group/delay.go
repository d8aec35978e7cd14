package group

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// Records of the retry topics wait in memory. Those of the due topic then become ready. Those of
// a tier topic are forwarded to the retry topic that suits their remaining delay.

const (
	forwardBackoff = time.Second
	// oversizedBackoff applies to a record that exceeds the next topic's size limit.
	oversizedBackoff = 30 * time.Second
	// maxUncommittedForwards bounds the records per partition that a crash or an outage can
	// forward, and so run, twice.
	maxUncommittedForwards = 128
)

// delay keeps a record of a retry topic until it is due, or until its tier's delay has passed.
func (p *partition) delay(e *entry) {
	until := message.Due(e.record)
	if end := e.record.Timestamp.Add(p.tierDelay); p.kind == tierTopic && end.Before(until) {
		until = end
	}
	p.source.delayed.Add(until, e)
}

// onDue receives the entries whose wait is over, including in-place retries.
func (s *Source) onDue(entries []*entry) {
	now := time.Now()
	tiers := map[*partition]bool{}
	var lateness []time.Duration
	s.mu.Lock()
	for _, e := range entries {
		p := e.part
		if !p.active() {
			continue
		}
		switch p.kind {
		case dueTopic:
			p.lastDueRank++
			e.dueRank = p.lastDueRank
			p.ready = append(p.ready, e)
			if due := message.Due(e.record); !due.IsZero() {
				lateness = append(lateness, now.Sub(due))
			}
		case jobTopic:
			p.insertReady(e)
			lateness = append(lateness, now.Sub(time.UnixMilli(e.retry.Due)))
		default:
			p.toForward = append(p.toForward, e)
			tiers[p] = true
		}
	}
	s.mu.Unlock()
	notify.Wake(s.wakeReceive)
	for _, late := range lateness {
		s.notices.Event(&core.Event{Kind: core.EventDelayLate, N: 1, Wait: late})
	}
	for p := range tiers {
		s.forwardMore(p, 0)
	}
}

// forwardMore subtracts the forwards that have ended and starts as many as the limit allows.
func (s *Source) forwardMore(p *partition, ended int) {
	var batch []*entry
	s.mu.Lock()
	p.uncommittedForwards -= ended
	if p.active() {
		batch = p.toForward[:min(len(p.toForward), maxUncommittedForwards-p.uncommittedForwards)]
		p.toForward = p.toForward[len(batch):]
		p.uncommittedForwards += len(batch)
		p.forwarding.Add(len(batch))
	}
	s.mu.Unlock()
	for _, e := range batch {
		s.forward(e)
	}
}

// forward produces a copy of e to its next retry topic.
func (s *Source) forward(e *entry) {
	done := func(err error) {
		defer e.part.forwarding.Done()
		if errors.Is(err, core.ErrStale) {
			// The partition's next owner forwards the record. s.mu may be held here, so it must not be locked.
			return
		}
		switch {
		case err == nil:
			s.commitForward(e)
		case errors.Is(err, core.ErrTooLarge):
			s.log.Error("kafka.move", "ref", message.Ref(e.record), "error", err)
			s.retryForward(e, oversizedBackoff)
		default:
			s.retryForward(e, forwardBackoff)
		}
	}
	s.confirmAssigned(e.part, func(err error) {
		if err != nil {
			done(err)
			return
		}
		r, due := message.Forward(e.record), message.Due(e.record)
		s.cfg.Route(r, due, time.Until(due))
		s.sender.Send(context.Background(), r, func(err error) {
			s.health.ReportProduce(err)
			done(err)
		})
	})
}

// commitForward finishes a forwarded record. It counts against the limit until a commit succeeds.
func (s *Source) commitForward(e *entry) {
	s.finish(e, func(err error) {
		if errors.Is(err, core.ErrStale) {
			// The partition's next owner forwards the rest. s.mu may be held here, so it must not be locked.
			return
		}
		if err != nil {
			s.commitForward(e)
			return
		}
		s.forwardMore(e.part, 1)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(e.part.toForward) > 0 {
		e.part.requestCommit()
	}
}

func (s *Source) retryForward(e *entry, backoff time.Duration) {
	s.mu.Lock()
	if e.part.active() {
		s.delayed.Add(time.Now().Add(backoff), e)
	}
	s.mu.Unlock()
	s.forwardMore(e.part, 1)
}

// awaitForwards waits for the unconfirmed forwards of revoked partitions. The final commit must
// include them, or the next owner would forward them again.
func awaitForwards(ctx context.Context, parts []*partition) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, p := range parts {
			p.forwarding.Wait()
		}
	}()
	notify.Wait(ctx, done)
}
