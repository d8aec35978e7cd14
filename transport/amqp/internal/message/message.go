// Package message defines the headers and properties of jobs and dead letters.
package message

import (
	"math"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/errtext"
)

// MaxRecordBytes limits the total size of the header values that describe a dead letter.
const MaxRecordBytes = 4 << 10

// Copy returns m with a new body and the producer's headers and properties. It omits
// user_id, which the broker checks against the publishing user.
func Copy(m *amqp091.Delivery, body []byte) amqp091.Publishing {
	p := amqp091.Publishing{
		Headers: amqp091.Table{}, Body: body, DeliveryMode: amqp091.Persistent,
		ContentType: m.ContentType, ContentEncoding: m.ContentEncoding, Priority: m.Priority,
		CorrelationId: m.CorrelationId, ReplyTo: m.ReplyTo, MessageId: m.MessageId,
		Timestamp: m.Timestamp, Type: m.Type, AppId: m.AppId,
	}
	for name, value := range m.Headers {
		if isForeign(name) {
			p.Headers[name] = value
		}
	}
	if suspended := Number(m.Headers[HeaderPriority]); p.Priority == 0 && suspended > 0 {
		p.Priority = uint8(min(suspended, math.MaxUint8))
	}
	if p.MessageId == "" || p.Type == "" {
		describe(&p)
	}
	return p
}

// SuspendPriority moves the priority to a header, from which Copy restores it. A quorum queue
// orders by priority, and checks the TTL of its next message only.
func SuspendPriority(p *amqp091.Publishing) {
	if p.Priority > 0 {
		p.Headers[HeaderPriority] = int32(p.Priority)
		p.Priority = 0
	}
}

// describe fills in a missing message id, type and content type from the envelope.
func describe(p *amqp091.Publishing) {
	job, err := core.Decode(p.Body)
	if err != nil {
		return
	}
	if p.MessageId == "" && len(job.ID) <= MaxShortString {
		p.MessageId = job.ID
	}
	if p.Type == "" && len(job.Type) <= MaxShortString {
		p.Type = job.Type
	}
	if p.ContentType == "" {
		p.ContentType = ContentType
	}
}

const (
	ContentType    = "application/json"
	MaxShortString = 255 // bytes of a string property
)

// DeadLetter returns the original message with r in its headers. A crash that was counted
// in advance is removed from the body.
func DeadLetter(d *core.Delivery, m *amqp091.Delivery, r *core.DeadRecord) amqp091.Publishing {
	body := m.Body
	if d.Charged && r.Job != nil {
		body = r.Job.Append(nil)
	}
	p := Copy(m, body)
	SuspendPriority(&p) // dead letters are read oldest first
	jobType := ""
	if r.Job == nil {
		p.MessageId = m.MessageId // keep the id that was logged
	} else {
		if p.MessageId == "" && len(r.Job.ID) <= MaxShortString {
			p.MessageId = r.Job.ID
		}
		if len(r.Job.Type) <= MaxShortString {
			jobType = r.Job.Type
		}
	}
	fields := []struct{ name, value string }{
		{HeaderReason, r.Reason}, {HeaderType, jobType}, {HeaderQueue, r.Queue}, {HeaderProcess, r.Process}, {HeaderTransport, r.Transport}, {HeaderSource, r.Source},
	}
	room := MaxRecordBytes - len("-9223372036854775808") // reserved for HeaderAt
	for _, n := range fields {
		if n.value != "" {
			p.Headers[n.name] = core.CutText(n.value, room)
			room -= len(core.CutText(n.value, room))
		}
	}
	p.Headers[HeaderError] = errtext.Cut(r.Error, room)
	p.Headers[HeaderAt] = r.At.Unix()
	return p
}
