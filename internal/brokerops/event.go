package brokerops

import (
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
)

// Event is the core.Message.Native of a message for a topic whose Body is not an envelope.
type Event struct {
	ContentType string
	Headers     []Header
	// Attributes are those of a CloudEvent in binary mode. A driver adds the prefix of its protocol binding.
	Attributes []Header
	// KeyHeader names the header for core.Message.Key on a broker whose messages have no key. It is empty if the
	// format carries the key itself.
	KeyHeader string
}

// Header is a header of an Event.
type Header struct{ Name, Value string }

// ErrPartlyDelivered is wrapped by the error of a message that one subscriber has refused, and the others may have.
// The broker is healthy, and each further publish gives those others a duplicate.
var ErrPartlyDelivered = writeerr.Mark(writeerr.PartlyDelivered, errors.New("not every subscriber has taken the message"))

// CheckEvent returns an error for an option that needs the queue of a process, which a topic at the broker lacks.
func CheckEvent(m core.Message) error {
	const remedy = ": publish to a process, or to a topic that sends each of its processes a copy"
	switch {
	case m.Delay > 0:
		return errors.New("a topic at the broker cannot delay an event" + remedy)
	case m.Priority != core.PriorityNormal:
		return errors.New("a topic at the broker has no priorities" + remedy)
	}
	return nil
}

// Refuse returns nil if all messages pass a check. Otherwise it returns the errors of a batch of which nothing is sent.
func Refuse(msgs []core.Message, check func(core.Message) error) (errs []error) {
	for i, m := range msgs {
		err := check(m)
		if err == nil {
			continue
		}
		if errs == nil {
			errs = slices.Repeat([]error{core.ErrNotSent}, len(msgs))
		}
		errs[i] = core.NotStored(err)
	}
	return errs
}
