package message

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

// MaxDeadHeaderBytes limits the total size of a dead letter's HeaderPrefix values other than
// HeaderState. minErrorBytes of them are reserved for the error.
const (
	MaxDeadHeaderBytes = 4 << 10
	minErrorBytes      = 256
)

// DeadLetter returns the original record with the failure details in its headers. An envelope is
// re-encoded only if its counts or its checkpoint may be out of date. A job that was decoded from another
// program's message is stored as that message, with the rest of the job in HeaderState.
func DeadLetter(d *core.Delivery, r *kgo.Record, dead *core.DeadRecord) *kgo.Record {
	c := &kgo.Record{Key: r.Key, Value: r.Value}
	headers := UserHeaders(r.Headers)
	var details []kgo.RecordHeader
	job := dead.Job
	switch {
	case job != nil && job.Origin() != nil:
		var state []byte
		state, c.Value = job.SplitOriginal()
		details = append(details, kgo.RecordHeader{Key: HeaderState, Value: state})
		if len(headers) == 0 && parseRef(Origin(r)).topic != job.Origin().Route { // a move keeps only the envelope
			headers = headersOf(job.Origin())
		}
	case job != nil && (d.Charged || d.Attempt > 0 || job.Checkpoint().Saves > 0):
		c.Value = job.Append(nil)
	}
	room := MaxDeadHeaderBytes
	add := func(name, value string) {
		value = errtext.Cut(strings.ToValidUTF8(value, "\uFFFD"), room)
		room -= len(value)
		if value != "" || name == HeaderError {
			details = append(details, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
	}
	add(HeaderAt, strconv.FormatInt(dead.At.Unix(), 10))
	add(HeaderTimestamp, strconv.FormatInt(timestampOf(r), 10))
	add(HeaderOrigin, Origin(r))
	log, _ := Header(r, HeaderLog)
	add(HeaderLog, log)
	add(HeaderReason, dead.Reason)
	add(HeaderQueue, dead.Queue)
	add(HeaderProcess, dead.Process)
	add(HeaderTransport, dead.Transport)
	if dead.Job != nil && len(dead.Job.Type) <= room-minErrorBytes { // a truncated type would be wrong
		add(HeaderType, dead.Job.Type)
	}
	for _, h := range headers {
		if strings.HasPrefix(h.Key, HeaderPrefix) {
			if len(h.Value) > room-minErrorBytes {
				continue
			}
			room -= len(h.Value)
		}
		c.Headers = append(c.Headers, h)
	}
	add(HeaderError, dead.Error)
	c.Headers = append(c.Headers, details...)
	return c
}

// ImportedDeadLetter returns the record of a dead letter that has no original record.
func ImportedDeadLetter(dead *core.DeadRecord) *kgo.Record {
	r := &kgo.Record{Value: dead.Raw, Timestamp: dead.At}
	job := dead.Job
	if job != nil {
		r.Value = job.Append(nil)
		key := job.OrderingKey()
		if key != "" {
			r.Key = []byte(key)
		}
		if job.Origin() != nil {
			r.Headers = headersOf(job.Origin())
		}
	}
	AddHeader(r, HeaderOrigin, dead.Source)
	return DeadLetter(&core.Delivery{}, r, dead)
}

func headersOf(m *core.Origin) []kgo.RecordHeader {
	headers := slicex.Map(m.Headers, func(field core.Field) kgo.RecordHeader { return kgo.RecordHeader{Key: field.Name, Value: field.Value} })
	escape(headers)
	return headers
}

// DecodedJob returns the job of a dead letter that is stored as another program's message, or nil.
func DecodedJob(letter *kgo.Record) *core.Job {
	state, ok := Header(letter, HeaderState)
	if !ok {
		return nil
	}
	job, _ := core.JoinOriginal([]byte(state), letter.Value) // nil if a producer has set the header
	return job
}

// WithoutPayload returns a copy of a dead letter that lacks the decoded payload, which can be larger
// than the message. A replay decodes the message again. It returns nil if the copy is not smaller.
func WithoutPayload(letter *kgo.Record) *kgo.Record {
	job := DecodedJob(letter)
	if job == nil || job.Type == core.TypeUndecoded || bytes.Equal(job.Payload, letter.Value) {
		return nil
	}
	m := job.Origin()
	bare := core.Undecoded(&core.Origin{Body: m.Body, Route: m.Route, Key: m.Key, Timestamp: m.Timestamp, Headers: m.Headers, Properties: m.Properties}, job.ID)
	bare.Meta = job.Meta
	bare.Attempt = job.Attempt
	state, _ := bare.WithCheckpoint(job.Checkpoint()).SplitOriginal()
	headers := slices.DeleteFunc(slices.Clone(letter.Headers), func(h kgo.RecordHeader) bool { return h.Key == HeaderState })
	return &kgo.Record{Topic: letter.Topic, Key: letter.Key, Value: letter.Value, Headers: append(headers, kgo.RecordHeader{Key: HeaderState, Value: state})}
}
