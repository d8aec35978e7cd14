package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// crashPause is how long a job that may kill its worker waits when it has been moved: the
// broker must hear first that the record it was is done with. Else a crash in between
// leaves both, each with runs of its own.
const crashPause = 250 * time.Millisecond

// Isolate implements core.Isolator: the charged job is produced to the due store,
// confirmed, and takes the place of the suspect. It comes back as a delivery of its
// own, to whoever owns its partition, and alone. In strict order the suspect runs where
// it is.
func (s *source) Isolate(ctx context.Context, d *core.Delivery, charged []byte) (*core.Delivery, error) {
	e := d.Native.(*entry)
	if e.line != nil {
		return s.holdCharged(d, e, charged)
	}
	r := s.chargedOf(e.record, charged)
	answer := make(chan error, 1)
	s.move(e, r, func(err error) { answer <- err })
	select {
	case err := <-answer:
		return nil, err
	case <-ctx.Done():
		return nil, <-answer // both steps have a time limit
	}
}

// chargedOf is a suspect's charged copy.
func (s *source) chargedOf(r *kgo.Record, charged []byte) *kgo.Record {
	c := message.NextAttempt(r, charged)
	message.AddHeader(c, message.HeaderCharged, "1")
	s.topology.RouteDue(c, time.Now().Add(crashPause))
	return c
}

// MarkAlone implements core.AloneMarker: a commit says that the job runs.
func (s *source) MarkAlone(ctx context.Context, d *core.Delivery) error {
	e := d.Native.(*entry)
	answer := make(chan error, 1)
	if !s.mark(e, true, func(err error) { answer <- err }) {
		return core.ErrStale
	}
	var err error
	select {
	case err = <-answer:
	case <-ctx.Done():
		err = <-answer // a commit has a time limit
	}
	if err != nil {
		s.mark(e, false, nil)
	}
	return err
}

// mark notes whether a charged job runs; done hears when that is committed. false: it is
// no longer ours.
func (s *source) mark(e *entry, runs bool, done func(error)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.part.gone {
		return false
	}
	e.part.found.SetInFlight(e.record.Offset, runs)
	e.part.changed = true
	if e.hold != nil {
		e.part.charged = e
	}
	if done != nil {
		e.part.answerLocked(done)
		e.part.member.commitSoonLocked(e.part)
	}
	return true
}
