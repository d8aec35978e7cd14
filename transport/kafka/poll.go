package kafka

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// pollLoop reads records into their partitions until the source closes.
func (m *member) pollLoop() {
	for m.waitRoom() {
		m.pauseFull()
		fetches := m.client.PollFetches(m.beginPoll())
		if !fetches.IsClientClosed() {
			fetches.EachError(m.hearError) // first: the log may be another one from here on
			m.take(fetches)
		}
		m.endPoll()
	}
}

// beginPoll returns the context of one poll, which barrier ends.
func (m *member) beginPoll() context.Context {
	ctx, cancel := context.WithCancel(m.source.quit)
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	m.endsPoll = cancel
	return ctx
}

func (m *member) endPoll() {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	m.endsPoll()
	m.endsPoll = nil
	close(m.polled)
	m.polled = make(chan struct{})
}

// barrier returns when nothing that was read before it is still on its way into its
// partition. Else records that a poll had taken before a partition went would be taken
// for those of its next ownership, and what lies before them for holes in the log.
func (m *member) barrier() {
	m.source.mu.Lock()
	ends, polled := m.endsPoll, m.polled
	m.source.mu.Unlock()
	if ends != nil {
		ends()
		<-polled
	}
}

// waitRoom waits until few enough jobs are on hand to read more. Retries are always
// read; a partition of theirs that is full is paused. false: the source closes.
func (m *member) waitRoom() bool {
	for m.part == partJobs && m.stocked() {
		if !wait(m.source.quit, m.hungry) {
			return false
		}
	}
	return m.source.quit.Err() == nil
}

// stocked says whether there are enough jobs on hand that can be handed out.
func (m *member) stocked() bool {
	s := m.source
	s.mu.Lock()
	defer s.mu.Unlock()
	onHand, bytes := 0, 0
	m.each(func(p *partition) {
		if !p.halted && len(p.ready) > 0 && p.fits(p.ready[0].record.Offset) {
			onHand += len(p.ready) + len(p.unread)
			bytes += p.readyBytes()
		}
	})
	return onHand >= max(4*s.binding.Concurrency, 512) || bytes >= fetchBytes
}

// pauseFull stops the fetching of partitions whose window is full. The client drops
// what it has fetched of them and not given out, and fetches it again later.
func (m *member) pauseFull() {
	full := map[string][]int32{}
	m.source.mu.Lock()
	m.each(func(p *partition) {
		if !p.paused && !p.misplaced && p.isFull() {
			p.paused = true
			full[p.topic] = append(full[p.topic], p.number)
		}
	})
	m.source.mu.Unlock()
	if len(full) > 0 {
		m.client.PauseFetchPartitions(full)
	}
}

// resumeLocked fetches a partition again that was full. s.mu is held; the client's
// lock for this is never held while it calls us.
func (p *partition) resumeLocked() {
	if p.paused && !p.gone && !p.misplaced && p.hasRoom() {
		p.paused = false
		p.member.client.ResumeFetchPartitions(map[string][]int32{p.topic: {p.number}})
	}
}

// take reads what came into the partitions that are still owned.
func (m *member) take(fetches kgo.Fetches) {
	s := m.source
	s.mu.Lock()
	defer s.mu.Unlock()
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		p := m.parts[f.Topic][f.Partition]
		if p == nil || p.revoking || p.misplaced || len(f.Records) == 0 {
			return
		}
		p.unread = append(p.unread, f.Records...)
		p.epoch = f.Records[len(f.Records)-1].LeaderEpoch
		p.readOnLocked(p.readAhead())
	})
	wake(s.wake)
	m.nudge()
}

// sortLocked sends a record on its way. s.mu is held.
func (s *source) sortLocked(e *entry) {
	switch e.part.kind {
	case kindJobs:
		s.queueLocked(e)
	case kindDue:
		s.window.Add(message.Due(e.record), e)
	case kindTier:
		// Until the tier is over; a record whose time comes before has no more to wait.
		end, due := e.record.Timestamp.Add(e.part.step), message.Due(e.record)
		if due.Before(end) {
			end = due
		}
		s.window.Add(end, e)
	}
}

// hearError makes a fault of the group or of a partition known.
func (m *member) hearError(topic string, number int32, err error) {
	s := m.source
	var lost *kgo.ErrDataLoss
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, kgo.ErrClientClosed):
	case errors.As(err, &lost):
		m.misplace(topic, number, lost.ResetTo, err)
	case errors.Is(err, kerr.OffsetOutOfRange):
		m.misplace(topic, number, math.MaxInt64, err)
	default:
		of, doing := m.part, "read topic "+topic
		if _, group := errors.AsType[*kgo.ErrGroupSession](err); group {
			of, doing = groupOf(m.part), "be a member of group "+s.topology.ownerGroup()
		}
		err = cluster.Wrap(doing, err)
		s.health.report(of, err)
		if of == m.part {
			s.mu.Lock()
			m.faulty = time.Now()
			s.mu.Unlock()
		}
		if core.IsSetup(err) {
			s.fail(err)
		}
		select {
		case m.refused <- err:
		default: // it has been told one
		}
	}
}

// fail makes Receive return a fault that no retry can mend.
func (s *source) fail(err error) {
	s.mu.Lock()
	if s.failure == nil {
		s.failure = err
	}
	s.mu.Unlock()
	wake(s.wake)
}

// faultMemory is for how long a fault of reading counts that does not come again: the
// client meets one that lasts at every fetch, and says nothing when it is over.
const faultMemory = 5 * time.Second

func (m *member) forgetFault(now time.Time) {
	m.source.mu.Lock()
	over := !m.faulty.IsZero() && now.Sub(m.faulty) > faultMemory
	if over {
		m.faulty = time.Time{}
	}
	m.source.mu.Unlock()
	if over {
		m.source.health.report(m.part, nil)
	}
}
