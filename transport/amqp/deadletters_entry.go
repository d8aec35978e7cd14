package amqp

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// entry converts a message of the dead-letter queue. Its body is the original message. A worker
// records the failure in x-job-* headers, and the broker in x-death.
func (l *deadLetters) entry(held *browse.Message) *deadletter.Entry {
	m := &held.Delivery.Delivery
	r := deathOf(m)
	// If the broker dead-lettered it from a ready queue, any record in the headers is the producer's.
	hasRecord := m.Headers[message.HeaderAt] != nil || message.Text(m.Headers[message.HeaderReason]) != ""
	if hasRecord && !slices.Contains(l.topology.ReadyQueues(), r.Queue) {
		r = recordOf(m)
		r.Job = recordedJob(m, r)
	} else {
		l.restoreArrival(m, r.Queue)
		if !l.topology.Foreign || !message.HasRoute(m) {
			r.Job = jobOf(m, r.Queue)
		}
	}
	if r.Job == nil {
		d := message.Read(m, l.topology.Queue, core.ContentForeign)
		r.Raw = m.Body
		r.Origin = d.Origin()
	}
	e := deadletter.Read(deadletter.Append(nil, &r))
	if r.Job == nil {
		e.ID = cmp.Or(m.MessageId, e.ID)
	}
	e.Native = held
	return e
}

// restoreArrival makes a message that the broker dead-lettered from queue look as a worker would have
// received it there.
func (l *deadLetters) restoreArrival(m *amqp091.Delivery, queue string) {
	death := latestDeath(m)
	keys, _ := death["routing-keys"].([]any)
	if len(keys) == 0 {
		return
	}
	m.Exchange = message.Text(death["exchange"])
	m.RoutingKey = message.Text(keys[0]) // the other keys come from the CC header
	b := l.binding
	b.Content = cmp.Or(b.Content, core.ContentMixed) // the process may get a format later
	if b.Content == core.ContentForeign && queue == b.Queue {
		message.DropLatestDeath(m.Headers)
	}
	noteArrival(b, queue, m, false)
}

// recordOf reads the failure that a worker has recorded.
func recordOf(m *amqp091.Delivery) core.DeadRecord {
	header := func(name string) string { return message.Text(m.Headers[name]) }
	return core.DeadRecord{
		At:     time.Unix(int64(message.Number(m.Headers[message.HeaderAt])), 0),
		Reason: header(message.HeaderReason), Error: header(message.HeaderError),
		Queue: header(message.HeaderQueue), Process: header(message.HeaderProcess),
		Transport: header(message.HeaderTransport), Source: header(message.HeaderSource),
	}
}

// recordedJob returns the job of a worker's dead letter, or nil.
func recordedJob(m *amqp091.Delivery, r core.DeadRecord) *core.Job {
	if state, ok := m.Headers[message.HeaderState]; ok {
		job, _ := core.JoinOriginal([]byte(message.Text(state)), append([]byte{}, m.Body...)) // nil if it is damaged
		return job
	}
	if r.Reason == jobrun.ReasonMalformed && message.Text(m.Headers[message.HeaderType]) != core.TypeUndecoded {
		return nil
	}
	return jobOf(m, r.Queue)
}

// latestDeath returns the latest x-death entry, or nil.
func latestDeath(m *amqp091.Delivery) amqp091.Table {
	deaths, _ := m.Headers["x-death"].([]any)
	if len(deaths) == 0 {
		return nil
	}
	latest, _ := deaths[0].(amqp091.Table)
	return latest
}

// deathOf reads the latest x-death entry, if there is one.
func deathOf(m *amqp091.Delivery) core.DeadRecord {
	r := core.DeadRecord{At: time.Unix(0, 0)}
	last := latestDeath(m)
	if last == nil {
		return r
	}
	r.Reason = message.Text(last["reason"])
	r.Queue = message.Text(last["queue"])
	if at, ok := last["time"].(time.Time); ok {
		r.At = at
	}
	r.Error = fmt.Sprintf("dead-lettered by RabbitMQ: %s in queue %s", r.Reason, r.Queue)
	return r
}

// jobOf decodes a dead letter's job, or returns nil. It wraps the body again if the worker had
// applied default_job_type.
func jobOf(m *amqp091.Delivery, queue string) *core.Job {
	job, err := core.DecodeAny(m.Body)
	if wrapped := message.Text(m.Headers[message.HeaderType]); wrapped != "" && (err != nil || job.Type != wrapped) {
		job, _, err = core.Wrap(m.Body, wrapped)
	}
	if err != nil {
		return nil
	}
	if job.ID == "" {
		job.ID = cmp.Or(m.MessageId, jobid.Derive(queue, m.Body))
	}
	return job
}
