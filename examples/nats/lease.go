package nats

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/goconsumer/consumer/core"
)

// lease is the Native value of a delivery. The server does not announce that AckWait
// has passed, so a local timer tells the engine when another worker may have the job.
type lease struct {
	jetstream.Msg
	sequence uint64
	timer    *time.Timer
	expired  context.Context
}

func newLease(m jetstream.Msg, sequence uint64, d time.Duration) *lease {
	expired, expire := context.WithCancel(context.Background())
	return &lease{m, sequence, time.AfterFunc(d, expire), expired}
}

// LeaseDuration implements core.Extender.
func (s *source) LeaseDuration() time.Duration { return s.queue.options.AckWait }

// ExtendLease implements core.Extender, so that jobs may run for longer than AckWait.
func (s *source) ExtendLease(_ context.Context, deliveries []*core.Delivery) []error {
	errs := make([]error, len(deliveries))
	for i, d := range deliveries {
		l := d.Native.(*lease)
		if l.expired.Err() != nil {
			errs[i] = core.ErrStale
			continue
		}
		errs[i] = s.queue.reply(l, "+WPI")
		if errs[i] == nil {
			l.timer.Reset(s.LeaseDuration())
		}
	}
	return errs
}
