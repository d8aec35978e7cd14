package share

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
)

// ack is a pending acknowledgement. done receives nil if the broker applied it, and otherwise
// core.ErrStale. No job is lost then: its outcome is stored, or the broker redelivers it.
type ack struct {
	*acquired
	status kgo.AckStatus
	done   func(error)
}

// flushTimeout limits one call of FlushAcks.
const flushTimeout = 2 * time.Second

var errAckNotSent = errors.New("the acknowledgement was not sent")

// queueAck adds an acknowledgement to the next batch.
func (s *Source) queueAck(a ack) {
	s.mu.Lock()
	if s.acksStopped {
		s.mu.Unlock()
		a.done(core.ErrStale)
		return
	}
	s.unsentAcks = append(s.unsentAcks, a)
	s.mu.Unlock()
	notify.Wake(s.wakeAck)
}

// ackLoop sends acknowledgements and lock renewals. It sends one batch at a time, because the
// client reports results per partition and not per record.
func (s *Source) ackLoop() {
	defer s.stopAcks()
	for s.ackCtx.Err() == nil {
		if s.sendQueuedAcks() {
			continue
		}
		next := s.renewDueLocks()
		select {
		case <-s.wakeAck:
		case <-time.After(next):
		case <-s.ackCtx.Done():
		}
	}
}

// stopAcks fails the queued acknowledgements and all later ones.
func (s *Source) stopAcks() {
	s.mu.Lock()
	unsent := s.unsentAcks
	s.unsentAcks = nil
	s.acksStopped = true
	s.mu.Unlock()
	for _, a := range unsent {
		a.done(core.ErrStale)
	}
}

// sendQueuedAcks sends one batch. It returns false if the queue was empty.
func (s *Source) sendQueuedAcks() bool {
	s.mu.Lock()
	acks := s.unsentAcks
	s.unsentAcks = nil
	// A lost record would make the broker reject the other acknowledgements of its partition.
	held := slices.DeleteFunc(slices.Clone(acks), func(a ack) bool { return a.removed })
	s.mu.Unlock()
	if len(acks) == 0 {
		return false
	}
	failed := s.sendAcks(held)
	for _, a := range acks {
		var err error
		s.mu.Lock()
		if failed[a.acquired] != nil || a.removed {
			err = core.ErrStale
		}
		s.removeLocked(a.acquired, err != nil)
		s.mu.Unlock()
		a.done(err)
	}
	if len(failed) > 0 {
		s.verifyLocks()
	}
	return true
}

// sendAcks sends acknowledgements and returns their errors by record. It waits until the last of
// their locks expires at most, and does not run their callbacks.
func (s *Source) sendAcks(acks []ack) map[*acquired]error {
	s.results.reset()
	timeout := flushTimeout
	s.mu.Lock()
	for _, a := range acks {
		a.record.Ack(a.status)
		timeout = max(timeout, a.lockRemaining())
	}
	s.mu.Unlock()
	flushErr := s.flush(timeout)
	failed := map[*acquired]error{}
	for _, a := range acks {
		if err := cmp.Or(flushErr, s.results.of(a.record.Partition)); err != nil {
			failed[a.acquired] = err
		}
	}
	return failed
}

// flush repeats FlushAcks, because the client does not resend by itself after a retriable error.
func (s *Source) flush(timeout time.Duration) error {
	for deadline := time.Now().Add(timeout); ; {
		ctx, cancel := context.WithTimeout(s.ackCtx, flushTimeout)
		err := s.client.FlushAcks(ctx)
		cancel()
		if err == nil || s.ackCtx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// ackResults collects the results of the current batch. It keeps each partition's first error.
type ackResults struct {
	mu          sync.Mutex
	byPartition map[int32]error
}

func (r *ackResults) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byPartition = map[int32]error{}
}

// add is the client's ShareAckCallback.
func (r *ackResults) add(_ *kgo.Client, results kgo.ShareAckResults) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, result := range results {
		if r.byPartition != nil && r.byPartition[result.Partition] == nil {
			r.byPartition[result.Partition] = result.Err
		}
	}
}

func (r *ackResults) of(partition int32) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err, ok := r.byPartition[partition]; ok {
		return err
	}
	return errAckNotSent
}
