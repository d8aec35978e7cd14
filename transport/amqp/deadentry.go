package amqp

import (
	"cmp"
	"fmt"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// entry reads what a dead letter is: the body is the message as it came, and headers
// say why it is dead. Those of a process are x-job-*; the broker's own dead letters
// have x-death alone.
func (l *DeadLetters) entry(g *browse.Message) *deadletter.Entry {
	r := l.notesOf(&g.Delivery.Delivery)
	if r.Reason == core.ReasonMalformed {
		r.Raw = g.Body
	} else if r.Job = jobOf(&g.Delivery.Delivery, r.Queue); r.Job == nil {
		r.Raw = g.Body
	}
	e := deadletter.Read(deadletter.Append(nil, &r))
	if r.Job == nil && g.MessageId != "" {
		e.ID = g.MessageId
	}
	e.Native = g
	return e
}

// notesOf is the record of a message but for its job. What the broker took out of
// the work queue itself is dead by the broker's word, whatever a producer wrote.
func (l *DeadLetters) notesOf(m *amqp091.Delivery) core.DeadRecord {
	note := func(name string) string { return message.Text(m.Headers[name]) }
	died := deathOf(m)
	r := core.DeadRecord{At: time.Unix(0, 0), Reason: note(message.HeaderReason)}
	if m.Headers[message.HeaderAt] == nil && r.Reason == "" || died.Queue == l.topology.Queue {
		return died
	}
	r.Error, r.Queue, r.Process = note(message.HeaderError), note(message.HeaderQueue), note(message.HeaderProcess)
	r.Transport, r.Source = note(message.HeaderTransport), note(message.HeaderSource)
	r.At = time.Unix(int64(message.Number(m.Headers[message.HeaderAt])), 0)
	return r
}

// deathOf is what the broker says of a message that it has dead-lettered itself;
// empty where nobody has.
func deathOf(m *amqp091.Delivery) core.DeadRecord {
	r := core.DeadRecord{At: time.Unix(0, 0)}
	deaths, _ := m.Headers["x-death"].([]any)
	if len(deaths) == 0 {
		return r
	}
	last, _ := deaths[0].(amqp091.Table)
	r.Reason, r.Queue = message.Text(last["reason"]), message.Text(last["queue"])
	if at, ok := last["time"].(time.Time); ok {
		r.At = at
	}
	r.Error = fmt.Sprintf("dead-lettered by RabbitMQ: %s in queue %s", r.Reason, r.Queue)
	return r
}

// jobOf is the job of a dead letter; nil when it is none. A body that the process
// had wrapped (default_job_type) is wrapped in the same way.
func jobOf(m *amqp091.Delivery, queue string) *core.Job {
	job, err := core.DecodeAny(m.Body)
	if wrapped := message.Text(m.Headers[message.HeaderType]); wrapped != "" && (err != nil || job.Type != wrapped) {
		job, _, err = core.Wrap(m.Body, wrapped)
	}
	if err != nil {
		return nil
	}
	if job.ID == "" {
		job.ID = cmp.Or(m.MessageId, core.DeriveID(queue, m.Body))
	}
	return job
}
