package message

import (
	"cmp"
	"slices"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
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
	limit := headerRoom(p, frame)
	shorten := func(least int) {
		if text, ok := p.Headers[HeaderError].(string); ok {
			p.Headers[HeaderError] = errtext.Cut(text, min(len(text), max(least, len(text)-tableSize(p.Headers)+limit)))
		}
	}
	shorten(MinErrorBytes)
	if excess := tableSize(p.Headers) - limit; excess > 0 {
		dropLargest(p.Headers, excess)
	}
	shorten(0)
}

// headerRoom returns the bytes of a frame that p's properties leave for its headers.
func headerRoom(p *amqp091.Publishing, frame int) int {
	room := cmp.Or(frame, defaultFrame) - frameReserve
	for _, text := range []string{p.ContentType, p.ContentEncoding, p.CorrelationId, p.ReplyTo, p.MessageId, p.Type, p.AppId, p.Expiration} {
		room -= 1 + len(text)
	}
	return room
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

// dropLargest frees excess bytes by deleting the producer's largest headers.
func dropLargest(headers amqp091.Table, excess int) {
	foreign := ForeignHeaders(headers)
	slices.SortFunc(foreign, func(a, b core.Header) int { return valueSize(b.Value) - valueSize(a.Value) })
	for _, h := range foreign {
		if excess <= 0 {
			return
		}
		excess -= 2 + len(h.Name) + valueSize(h.Value)
		delete(headers, h.Name)
	}
}
