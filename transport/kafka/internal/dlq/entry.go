package dlq

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// entryOf decodes a dead letter from its value and headers.
func entryOf(letter *Letter) *deadletter.Entry {
	r := recordOf(letter.Record)
	r.Job = message.DecodedJob(letter.Record)
	if r.Job == nil && r.Reason != jobrun.ReasonMalformed {
		r.Job = jobOf(letter.Record)
	}
	if r.Job == nil {
		r.Raw = letter.Record.Value
		r.Origin = originOf(letter.Record)
	}
	e := deadletter.Read(deadletter.Append(nil, &r))
	if r.Job == nil {
		e.ID = message.ID(letter.Record)
	}
	e.Native = letter
	return e
}

// originOf returns the message of a dead letter that has no job.
func originOf(m *kgo.Record) *core.Origin {
	d := message.Delivery(m, core.ContentEnvelopes)
	if _, ok := message.Header(m, message.HeaderOrigin); ok { // the dead-letter topic itself is not the route
		message.Describe(d, m)
	}
	return d.Origin()
}

// recordOf reads the headers of a dead letter. Records from other programs may have none.
func recordOf(m *kgo.Record) core.DeadRecord {
	text := func(name string) string {
		value, _ := message.Header(m, name)
		return value
	}
	return core.DeadRecord{
		Error: text(message.HeaderError), At: time.Unix(message.IntHeader(m, message.HeaderAt), 0), Reason: text(message.HeaderReason), Queue: text(message.HeaderQueue),
		Process: text(message.HeaderProcess), Transport: text(message.HeaderTransport), Source: text(message.HeaderOrigin),
	}
}

// jobOf decodes the job of a dead letter, or returns nil. It wraps the body again if the
// process did (default_job_type).
func jobOf(m *kgo.Record) *core.Job {
	job, err := core.DecodeAny(m.Value)
	if wrapped, _ := message.Header(m, message.HeaderType); wrapped != "" && (err != nil || job.Type != wrapped) {
		job, _, err = core.Wrap(m.Value, wrapped)
	}
	if err != nil {
		return nil
	}
	if job.ID == "" {
		job.ID = message.ID(m)
	}
	return job
}
