// Package message encodes jobs, retries and dead letters as Kafka records.
package message

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

// Reserved headers. Other headers that start with HeaderPrefix belong to the producer.
const (
	HeaderPrefix       = "x-job-"
	HeaderDue          = "x-job-due"       // unix ms
	HeaderAttempt      = "x-job-attempt"   // informational; the envelope decides
	HeaderIsolated     = "x-job-charged"   // the body already counts a crash for the next attempt
	HeaderRedeliveries = "x-job-found"     // failed share group deliveries
	HeaderUndecoded    = "x-job-undecoded" // the value is still another program's message
	HeaderOrigin       = "x-job-source"    // topic/partition/offset of the original record
	HeaderTimestamp    = "x-job-timestamp" // unix ms of that record
	HeaderLog          = "x-job-log"       // tells apart records that have had the same position
	HeaderError        = "x-job-error"
	HeaderAt           = "x-job-at" // unix seconds
	HeaderReason       = "x-job-reason"
	HeaderQueue        = "x-job-queue"
	HeaderProcess      = "x-job-process"
	HeaderTransport    = "x-job-transport"
	HeaderType         = "x-job-type"  // the job type, which the body lacks with default_job_type
	HeaderState        = "x-job-state" // the job of another program's message, without that message's body
)

func isReserved(h kgo.RecordHeader) bool {
	switch h.Key {
	case HeaderDue, HeaderAttempt, HeaderIsolated, HeaderRedeliveries, HeaderUndecoded, HeaderOrigin, HeaderTimestamp, HeaderLog,
		HeaderError, HeaderAt, HeaderReason, HeaderQueue, HeaderProcess, HeaderTransport, HeaderType, HeaderState:
		return true
	}
	return false
}

// UserHeaders returns the producer's headers, which stay with the job, in order.
func UserHeaders(headers []kgo.RecordHeader) []kgo.RecordHeader {
	out := make([]kgo.RecordHeader, 0, len(headers)+4)
	for _, h := range headers {
		if !isReserved(h) {
			out = append(out, h)
		}
	}
	return out
}

// Header returns the value of a record's header.
func Header(r *kgo.Record, name string) (value string, ok bool) {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value), true
		}
	}
	return "", false
}

// IntHeader returns a decimal header, or 0 if it is missing or invalid.
func IntHeader(r *kgo.Record, name string) int64 {
	text, _ := Header(r, name)
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Ref returns a record's position as topic/partition/offset.
func Ref(r *kgo.Record) string {
	b := append(make([]byte, 0, 128), r.Topic...) // usually stays on the stack
	b = strconv.AppendInt(append(b, '/'), int64(r.Partition), 10)
	return string(strconv.AppendInt(append(b, '/'), r.Offset, 10))
}

// ID derives the id of a job that has none from its original record. A position alone is used again after a
// topic is recreated or truncated, but it is all that release 0.4.0 knew.
func ID(r *kgo.Record) string {
	identity := append(make([]byte, 0, 192), Origin(r)...)
	for _, h := range r.Headers {
		if h.Key == HeaderLog {
			identity = append(append(identity, ' '), h.Value...)
			identity = strconv.AppendInt(append(identity, ' '), timestampOf(r), 10)
			break
		}
	}
	sum := sha256.Sum256(identity)
	return "job_" + hex.EncodeToString(sum[:12])
}

// LogMarker gives the records of one partition their HeaderLog. The zero value knows no topic id.
type LogMarker struct {
	TopicID [16]byte
	epoch   int32
	// header is shared by the records of that epoch.
	header []kgo.RecordHeader
}

// Mark takes a record that Admit has prepared. An offset is written only once within a leader epoch.
func (m *LogMarker) Mark(r *kgo.Record) {
	if m.header == nil || m.epoch != r.LeaderEpoch {
		m.epoch = r.LeaderEpoch
		m.header = []kgo.RecordHeader{{Key: HeaderLog, Value: fmt.Appendf(nil, "%x/%d", m.TopicID, m.epoch)}}
	}
	if len(r.Headers) == 0 {
		r.Headers = m.header
		return
	}
	r.Headers = slices.Concat(r.Headers, m.header)
}

// HasOnlyMark reports whether the headers of r are the marker's own, which refer to no fetched batch.
func (m *LogMarker) HasOnlyMark(r *kgo.Record) bool {
	return len(r.Headers) == 1 && len(m.header) == 1 && &r.Headers[0] == &m.header[0]
}

// Origin returns the position of a job's original record.
func Origin(r *kgo.Record) string {
	if origin, ok := Header(r, HeaderOrigin); ok {
		return origin
	}
	return Ref(r)
}

// timestampOf is when a job was first produced.
func timestampOf(r *kgo.Record) int64 {
	if _, isCopy := Header(r, HeaderTimestamp); isCopy {
		return IntHeader(r, HeaderTimestamp)
	}
	return r.Timestamp.UnixMilli()
}

// Redeliveries returns the number of failed deliveries before a record reached the due
// topic.
func Redeliveries(r *kgo.Record) int {
	return int(min(max(IntHeader(r, HeaderRedeliveries), 0), 1<<20))
}

// Due returns a record's due time, or the zero time if it has none.
func Due(r *kgo.Record) time.Time {
	ms := IntHeader(r, HeaderDue)
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// AddHeader appends a header.
func AddHeader(r *kgo.Record, name, value string) {
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
}

// SetDue adds the due time, rounded up.
func SetDue(r *kgo.Record, due time.Time) {
	AddHeader(r, HeaderDue, strconv.FormatInt(CeilMillis(due), 10))
}

// CeilMillis returns t in unix milliseconds, rounded up.
func CeilMillis(t time.Time) int64 {
	ms := t.UnixMilli()
	if t.Sub(time.UnixMilli(ms)) > 0 {
		ms++
	}
	return ms
}

// Copy returns a record with r's key, user headers and origin, and a new body. The copy
// gets a new timestamp, because retention counts from it.
func Copy(r *kgo.Record, body []byte) *kgo.Record {
	c := &kgo.Record{Key: r.Key, Value: body, Headers: UserHeaders(r.Headers)}
	AddHeader(c, HeaderOrigin, Origin(r))
	AddHeader(c, HeaderTimestamp, strconv.FormatInt(timestampOf(r), 10))
	if log, ok := Header(r, HeaderLog); ok {
		AddHeader(c, HeaderLog, log)
	}
	return c
}

// Forward returns the copy of a delayed record for its next retry topic.
func Forward(r *kgo.Record) *kgo.Record {
	c := Copy(r, r.Value)
	if value, ok := Header(r, HeaderAttempt); ok {
		AddHeader(c, HeaderAttempt, value)
	}
	return c
}

// NextAttempt returns the record of a job's next attempt.
func NextAttempt(r *kgo.Record, body []byte) *kgo.Record {
	c := Copy(r, body)
	AddAttempt(c)
	return c
}

// AddAttempt copies the envelope's attempt into a header.
func AddAttempt(r *kgo.Record) {
	if job, err := core.DecodeAny(r.Value); err == nil {
		AddHeader(r, HeaderAttempt, strconv.Itoa(job.Attempt))
	}
}
