package message

import (
	"cmp"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
)

// Headers share one frame with the properties and with the headers that the broker adds.
const (
	defaultFrame = 128 << 10 // frame_max of a broker that sets none
	frameReserve = 1 << 10
)

// MinErrorBytes of a dead letter's error take precedence over the producer's headers.
const MinErrorBytes = 256

// FitFrame makes the headers fit into one frame, because an oversized frame closes the
// connection. It truncates the dead-letter error, then drops the producer's largest
// headers.
func FitFrame(p *amqp091.Publishing, frame int) {
	limit := cmp.Or(frame, defaultFrame) - frameReserve
	for _, text := range []string{p.ContentType, p.ContentEncoding, p.CorrelationId, p.ReplyTo, p.MessageId, p.Type, p.AppId, p.Expiration} {
		limit -= 1 + len(text)
	}
	shorten := func(least int) {
		if text, ok := p.Headers[HeaderError].(string); ok {
			p.Headers[HeaderError] = core.CutText(text, min(len(text), max(least, len(text)-tableSize(p.Headers)+limit)))
		}
	}
	shorten(MinErrorBytes)
	for tableSize(p.Headers) > limit {
		largest, size := "", -1
		for name, value := range p.Headers {
			if n := valueSize(value); isForeign(name) && n > size {
				largest, size = name, n
			}
		}
		if size < 0 {
			break
		}
		delete(p.Headers, largest)
	}
	shorten(0)
}

// tableSize is an upper bound of a table's length on the wire.
func tableSize(table amqp091.Table) int {
	n := 4
	for name, value := range table {
		n += 2 + len(name) + valueSize(value)
	}
	return n
}

func valueSize(value any) int {
	switch v := value.(type) {
	case string:
		return 4 + len(v)
	case []byte:
		return 4 + len(v)
	case amqp091.Table:
		return tableSize(v)
	case []any:
		n := 4
		for _, item := range v {
			n += 1 + valueSize(item)
		}
		return n
	}
	return 16 // numbers, times, booleans
}
