package share

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// lockCheckInterval is the longest time between checks for expired acquisition locks.
const lockCheckInterval = time.Second

var errLockExpired = errors.New("the acquisition lock expired before it could be renewed")

// renewDueLocks renews each acquisition lock after a third of its duration, and returns the time
// until the next renewal.
func (s *Source) renewDueLocks() time.Duration {
	var due []ack
	next, now := time.Hour, time.Now()
	s.mu.Lock()
	queued := map[*acquired]bool{}
	for _, a := range s.unsentAcks {
		queued[a.acquired] = true
	}
	for a := range s.acquired {
		left := a.lockDuration/3 - now.Sub(a.lockedAt)
		if !queued[a] && (s.renewAll || left <= 0) {
			due, left = append(due, ack{acquired: a, status: kgo.AckRenew}), a.lockDuration/3
		}
		next = min(next, left)
	}
	s.renewAll = false
	s.mu.Unlock()
	s.renew(due, now)
	return max(next, 10*time.Millisecond)
}

// verifyLocks schedules an immediate renewal of all locks, which reveals the lost ones.
func (s *Source) verifyLocks() {
	s.mu.Lock()
	s.renewAll = len(s.acquired) > 0
	s.mu.Unlock()
	notify.Wake(s.wakeAck)
}

// renew sends renewals and repeats failed ones singly, because one lost lock makes the broker
// reject all renewals of its partition.
func (s *Source) renew(renewals []ack, now time.Time) {
	s.mu.Lock()
	renewals = slices.DeleteFunc(renewals, func(a ack) bool { return a.removed })
	s.mu.Unlock()
	if len(renewals) == 0 {
		return
	}
	failed := s.sendAcks(renewals)
	for _, a := range renewals {
		switch err := failed[a.acquired]; {
		case err == nil:
			s.mu.Lock()
			a.lockedAt = now
			s.mu.Unlock()
		case len(renewals) > 1:
			s.renew([]ack{a}, time.Now())
		default:
			s.markLost(err, a.acquired)
		}
	}
}

// expireLoop drops records whose locks have expired. It is separate from ackLoop, which blocks
// while the broker is unreachable.
func (s *Source) expireLoop() {
	for next := time.Duration(0); wait.Sleep(s.ackCtx, next); {
		var expired []*acquired
		next = lockCheckInterval
		s.mu.Lock()
		for a := range s.acquired {
			if left := a.lockRemaining(); left <= 0 {
				expired = append(expired, a)
			} else {
				next = min(next, left)
			}
		}
		s.mu.Unlock()
		s.markLost(errLockExpired, expired...)
	}
}

// lockRemaining requires Source.mu.
func (a *acquired) lockRemaining() time.Duration { return a.lockDuration - time.Since(a.lockedAt) }

func (s *Source) markLost(cause error, records ...*acquired) {
	for _, a := range records {
		s.cfg.Binding.Logger.Warn("kafka.lost", "ref", message.Ref(a.record), "error", cause)
		s.mu.Lock()
		s.removeLocked(a, true)
		s.mu.Unlock()
	}
}
