// Package message defines the headers and properties of jobs and dead letters.
package message

import (
	"math"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
)

// Copy returns m with a new body and the producer's headers and properties. It omits
// user_id, which the broker checks against the publishing user.
func Copy(m *amqp091.Delivery, body []byte) amqp091.Publishing {
	p := producerCopy(m, body)
	if p.MessageId == "" || p.Type == "" {
		describe(&p)
	}
	return p
}

func producerCopy(m *amqp091.Delivery, body []byte) amqp091.Publishing {
	p := amqp091.Publishing{
		Headers: amqp091.Table{}, Body: body, DeliveryMode: amqp091.Persistent,
		ContentType: m.ContentType, ContentEncoding: m.ContentEncoding, Priority: priorityOf(m),
		CorrelationId: m.CorrelationId, ReplyTo: m.ReplyTo, MessageId: m.MessageId,
		Timestamp: m.Timestamp, Type: m.Type, AppId: m.AppId,
	}
	for name, value := range m.Headers {
		if isForeign(name) {
			p.Headers[name] = value
		}
	}
	return p
}

// priorityOf returns m's priority, also if it is suspended.
func priorityOf(m *amqp091.Delivery) uint8 {
	if m.Priority > 0 {
		return m.Priority
	}
	return uint8(min(max(Number(m.Headers[HeaderPriority]), 0), math.MaxUint8))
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
