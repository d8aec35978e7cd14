package confirm

import (
	"errors"
	"fmt"
	"slices"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
)

// The broker reveals max_message_size only by closing the channel of a larger message.
// Later messages were ignored. Earlier ones were processed, but their confirms are lost.

// safeSize is assumed to be below every broker's max_message_size.
const safeSize = 128 << 10

// errConfirmLost fails an unconfirmed message that preceded an oversized one.
var errConfirmLost = errors.New("a later oversized message closed the channel before this one was confirmed; it may have been stored")

// sizeLimit returns the max_message_size that err names, or 0.
func sizeLimit(err error) (limit int) {
	if reply, ok := errors.AsType[*amqp091.Error](err); ok && reply.Code == amqp091.PreconditionFailed {
		var size int
		if n, _ := fmt.Sscanf(reply.Reason, "PRECONDITION_FAILED - message size %d is larger than configured max size %d", &size, &limit); n < 2 {
			// The broker uses these words for the highest limit that can be configured.
			_, _ = fmt.Sscanf(reply.Reason, "PRECONDITION_FAILED - message size %d is larger than max size %d", &size, &limit)
		}
	}
	return limit
}

// tooLarge fails a request above the known size limit and reports whether it did.
func (o *channel) tooLarge(p *Request) bool {
	limit := int(o.conn.MaxMessageSize.Load())
	if limit == 0 || len(p.Msg.Body) <= limit {
		return false
	}
	p.Done(fmt.Errorf("the message has %d bytes and rabbitmq at %s takes %d, its max_message_size: %w", len(p.Msg.Body), o.conn.Host, limit, core.ErrTooLarge))
	return true
}

// splitAtOversized splits pending requests at the first one above limit. Those before it
// may be stored; the others are not.
func splitAtOversized(limit int, unconfirmed []pending) (before []pending, from []*Request) {
	i := slices.IndexFunc(unconfirmed, func(p pending) bool { return len(p.Msg.Body) > limit })
	if i < 0 {
		return unconfirmed, nil
	}
	for _, p := range unconfirmed[i:] {
		from = append(from, p.Request)
	}
	return unconfirmed[:i], from
}
