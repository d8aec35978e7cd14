package brokerops

import "errors"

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
var ErrPartlyDelivered = errors.New("not every subscriber has taken the message")
