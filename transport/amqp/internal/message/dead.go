package message

import (
	"bytes"
	"encoding/json"
	"math"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
)

// MaxRecordBytes limits the total size of the header values that describe a dead letter.
const MaxRecordBytes = 4 << 10

// DeadLetter returns the original message with r in its headers. A crash that was counted
// in advance is removed from the body, and a checkpoint is added. frame is the connection's frame_max.
func DeadLetter(d *core.Delivery, m *amqp091.Delivery, r *core.DeadRecord, frame int) amqp091.Publishing {
	if r.Job == nil {
		return withRecord(undecoded(m), r)
	}
	if r.Job.Origin() != nil && r.Job.Origin().Body != nil {
		p := withRecord(original(r.Job, m), r)
		if tableSize(p.Headers) <= headerRoom(&p, frame) {
			return p
		}
	}
	body := m.Body
	if d.Charged || r.Job.Origin() != nil || r.Job.Checkpoint().Saves > 0 {
		body = r.Job.Append(nil)
	}
	p := Copy(m, body)
	if p.MessageId == "" && len(r.Job.ID) <= MaxShortString {
		p.MessageId = r.Job.ID
	}
	return withRecord(p, r)
}

// undecoded returns a message that is not a job, with its route.
func undecoded(m *amqp091.Delivery) amqp091.Publishing {
	if HasRoute(m) {
		return Unchanged(m)
	}
	p := producerCopy(m, m.Body)
	setRoute(p.Headers, m.Exchange, m.RoutingKey, m.UserId)
	return p
}

// original returns the message that job was decoded from, with the rest of the job in a header.
// Headers keep their AMQP types if m, the job's latest delivery, still has them.
func original(job *core.Job, m *amqp091.Delivery) amqp091.Publishing {
	state, body := job.SplitOriginal()
	o := job.Origin()
	property := func(name string) string {
		text := o.Properties.Text(name)
		if len(text) > MaxShortString {
			// Only another broker allows such a long value. HeaderState still has it.
			return ""
		}
		return text
	}
	p := amqp091.Publishing{
		Headers: amqp091.Table{}, Body: body, DeliveryMode: amqp091.Persistent, Timestamp: o.Timestamp,
		ContentType: property("content_type"), ContentEncoding: property("content_encoding"),
		CorrelationId: property("correlation_id"), ReplyTo: property("reply_to"), MessageId: property("message_id"),
		Type: property("type"), AppId: property("app_id"), Priority: uint8(min(Number(property("priority")), math.MaxUint8)),
	}
	for _, field := range o.Headers {
		name := field.Name
		if isOwn(name) {
			name = sentPrefix + name
		}
		if BrokerOwned(name) || len(name) > MaxShortString {
			continue
		}
		value, native := m.Headers[name]
		if !native {
			value = headerValue(field)
		}
		p.Headers[name] = value
	}
	setRoute(p.Headers, property("exchange"), o.Route, property("user_id"))
	p.Headers[HeaderState] = string(state)
	return p
}

// headerValue returns a field as text, a number or a boolean. A list or table stays JSON.
func headerValue(field core.Field) any {
	switch {
	case field.Value == nil:
		return nil
	case !field.JSON:
		return string(field.Value)
	case bytes.Equal(field.Value, []byte("true")), bytes.Equal(field.Value, []byte("false")):
		return field.Value[0] == 't'
	}
	number := json.Number(field.Value)
	if n, err := number.Int64(); err == nil {
		return n
	}
	if n, err := number.Float64(); err == nil {
		return n
	}
	return string(field.Value)
}

// withRecord adds the headers that describe the failure.
func withRecord(p amqp091.Publishing, r *core.DeadRecord) amqp091.Publishing {
	SuspendPriority(&p) // dead letters are read oldest first
	jobType := ""
	if r.Job != nil && len(r.Job.Type) <= MaxShortString {
		jobType = r.Job.Type
	}
	fields := []struct{ name, value string }{
		{HeaderReason, r.Reason}, {HeaderType, jobType}, {HeaderQueue, r.Queue}, {HeaderProcess, r.Process}, {HeaderTransport, r.Transport}, {HeaderSource, r.Source},
	}
	// The longest possible value of HeaderAt is set aside.
	room := MaxRecordBytes - len("-9223372036854775808")
	for _, n := range fields {
		if n.value != "" {
			p.Headers[n.name] = errtext.CutEnd(n.value, room)
			room -= len(errtext.CutEnd(n.value, room))
		}
	}
	p.Headers[HeaderError] = errtext.Cut(r.Error, room)
	p.Headers[HeaderAt] = r.At.Unix()
	return p
}
