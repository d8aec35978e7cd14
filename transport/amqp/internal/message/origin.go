package message

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

// A copy has another exchange, routing key and user than its original. A message that is yet to be
// decoded therefore gets these as headers when it arrives, and Unchanged passes them on.

// sentPrefix is put before the name of a producer's header that has the name of one of the driver's.
const sentPrefix = "x-job-sent-"

// KeepRoute records how m was published, unless it is a copy that has this record.
func KeepRoute(m *amqp091.Delivery) {
	if HasRoute(m) {
		return
	}
	if m.Headers == nil {
		m.Headers = amqp091.Table{}
	}
	setRoute(m.Headers, m.Exchange, m.RoutingKey, m.UserId)
}

func setRoute(headers amqp091.Table, exchange, key, user string) {
	headers[HeaderRoute] = key
	if exchange != "" {
		headers[HeaderExchange] = exchange
	}
	if user != "" {
		headers[HeaderUser] = user
	}
}

// HasRoute reports whether KeepRoute was called for m or for its original.
func HasRoute(m *amqp091.Delivery) bool {
	_, kept := m.Headers[HeaderRoute]
	return kept
}

// Distrust is KeepRoute for a message of a queue that only other programs write. It first renames the headers
// that would pass for the driver's, and those that the broker would take for a copy's history. counts says
// whether the queue counts redeliveries; any other count is the producer's.
func Distrust(m *amqp091.Delivery, queue string, counts bool) {
	exchange, key, hasReturned := firstRoute(m, queue)
	for name, value := range m.Headers {
		if isOwn(name) || isHistory(name) {
			delete(m.Headers, name)
			m.Headers[sentPrefix+name] = value
		}
	}
	if !counts || !m.Redelivered {
		delete(m.Headers, "x-delivery-count")
		delete(m.Headers, "x-acquired-count")
	}
	if hasReturned {
		setRoute(m.Headers, exchange, key, m.UserId)
	}
	KeepRoute(m)
}

// firstRoute returns the route by which a message first came to a queue, if the broker has dead-lettered it
// from there. Another consumer's retry comes back that way, usually with the queue's name as its routing key.
func firstRoute(m *amqp091.Delivery, queue string) (exchange, key string, found bool) {
	deaths, _ := m.Headers["x-death"].([]any)
	for _, entry := range slices.Backward(deaths) { // The oldest is last.
		death, _ := entry.(amqp091.Table)
		keys, _ := death["routing-keys"].([]any)
		if Text(death["queue"]) == queue && len(keys) > 0 {
			return Text(death["exchange"]), Text(keys[0]), true
		}
	}
	return "", "", false
}

// Unchanged is Copy with the same body. It keeps the record of KeepRoute, and then adds no property.
func Unchanged(m *amqp091.Delivery) amqp091.Publishing {
	if !HasRoute(m) {
		return Copy(m, m.Body)
	}
	p := producerCopy(m, m.Body)
	setRoute(p.Headers, Text(m.Headers[HeaderExchange]), Text(m.Headers[HeaderRoute]), Text(m.Headers[HeaderUser]))
	return p
}

// Read returns the fields of a delivery that describe m, which belongs to queue. The body is shared.
func Read(m *amqp091.Delivery, queue string, content core.Content) core.Delivery {
	d := core.Delivery{Body: m.Body, ID: m.MessageId, Headers: ForeignHeaders(m.Headers)}
	if d.Body == nil { // AMQP has no null body
		d.Body = []byte{}
	}
	if content == core.ContentEnvelopes {
		return d
	}
	for i, h := range d.Headers {
		if name, renamed := strings.CutPrefix(h.Name, sentPrefix); renamed && (isOwn(name) || isHistory(name)) {
			h.Name = name
			h.ByBroker = isHistory(name)
		}
		// Other content keeps the native types, which core.HeadersFrom promises with a default job type.
		if content == core.ContentForeign {
			h.Value = plainValue(h.Value)
		}
		d.Headers[i] = h
	}
	slices.SortFunc(d.Headers, func(a, b core.Header) int { return cmp.Compare(a.Name, b.Name) })
	d.Route = queue
	if HasRoute(m) {
		d.Route = Text(m.Headers[HeaderRoute])
		d.Foreign = content == core.ContentForeign
	}
	d.Timestamp = m.Timestamp
	d.Properties = properties(m)
	if paths := timeHeaders(d.Headers); paths != nil {
		d.Properties = append(d.Properties, core.Header{Name: "time_headers", Value: paths})
	}
	return d
}

// Fingerprint tells apart other programs' messages that have the same body, and each from its copy
// in another queue. It is empty for any other message.
func Fingerprint(m *amqp091.Delivery) string {
	if _, isolated := m.Headers[HeaderIsolated]; isolated || !HasRoute(m) {
		return ""
	}
	d := Read(m, "", core.ContentMixed)
	return fmt.Sprintln(m.Exchange, m.RoutingKey, d.Route, d.Timestamp, d.Headers, d.Properties)
}

func properties(m *amqp091.Delivery) []core.Header {
	var set []core.Header
	add := func(name, value string) {
		if value != "" {
			set = append(set, core.Header{Name: name, Value: value})
		}
	}
	add("exchange", Text(m.Headers[HeaderExchange]))
	add("content_type", m.ContentType)
	add("content_encoding", m.ContentEncoding)
	add("correlation_id", m.CorrelationId)
	add("reply_to", m.ReplyTo)
	add("message_id", m.MessageId)
	add("type", m.Type)
	add("app_id", m.AppId)
	add("user_id", Text(m.Headers[HeaderUser]))
	if priority := priorityOf(m); priority > 0 {
		set = append(set, core.Header{Name: "priority", Value: int(priority)})
	}
	return set
}

// plainValue converts a header's value so that its JSON is exact and the same on every host.
func plainValue(value any) any {
	switch v := value.(type) {
	case amqp091.Decimal:
		divisor := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(v.Scale)), nil)
		return json.Number(new(big.Rat).SetFrac(big.NewInt(int64(v.Value)), divisor).FloatString(int(v.Scale)))
	case time.Time:
		return v.UTC()
	case amqp091.Table:
		table := make(amqp091.Table, len(v))
		for name, item := range v {
			table[name] = plainValue(item)
		}
		return table
	case []any:
		return slicex.Map(v, plainValue)
	}
	return value
}
