// Package deadletter, for applications and plug-in authors, defines the dead-letter record format, the
// interfaces of a store, and the filter that selects dead letters.
package deadletter

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Entry is one dead letter as a store holds it.
type Entry struct {
	Stored []byte // the exact stored bytes, which a store may use to remove the entry
	// ID is the job's ID. If the job is unreadable, it is derived from the queue and the bytes, so
	// that operators can still select the entry.
	ID     string
	Record core.DeadRecord // the readable fields; Job may be nil
	Err    error           // why the entry cannot be replayed; nil = it can
	// Native is the store's handle. A replay passes it on in Message.Native.
	Native any
}

// Append appends r's JSON encoding to dst. The members job, error and at match the PHP tool's, in
// the same order.
func Append(dst []byte, r *core.DeadRecord) []byte {
	dst = append(dst, `{"job":`...)
	if r.Job != nil {
		dst = r.Job.Append(dst)
	} else {
		dst = append(dst, `null,"raw":"`...)
		dst = base64.StdEncoding.AppendEncode(dst, r.Raw)
		dst = append(dst, '"')
	}
	dst = appendString(append(dst, `,"error":`...), errtext.ForRecord(r.Error))
	dst = strconv.AppendInt(append(dst, `,"at":`...), r.At.Unix(), 10)
	dst = appendString(append(dst, `,"reason":`...), r.Reason)
	dst = appendString(append(dst, `,"queue":`...), r.Queue)
	dst = appendString(append(dst, `,"process":`...), r.Process)
	dst = appendString(append(dst, `,"transport":`...), r.Transport)
	if r.Source != "" {
		dst = appendString(append(dst, `,"source":`...), r.Source)
	}
	if r.Job == nil && r.Origin != nil {
		dst = appendOrigin(dst, r.Origin)
	}
	return append(dst, '}')
}

// Read parses a stored record or a bare job. It always returns an entry with the readable fields,
// and sets Entry.Err if there is no usable job. Members may be missing, as in the PHP tool's
// three-member records.
func Read(stored []byte) *Entry {
	e := &Entry{Stored: stored}
	members := rawjson.MemberMap(stored)
	if members == nil {
		e.ID = jobid.Derive("", stored)
		e.Err = errors.New("the entry is not a dead-letter record")
		return e
	}
	r := &e.Record
	for name, field := range map[string]*string{
		"error": &r.Error, "reason": &r.Reason, "queue": &r.Queue, "process": &r.Process, "transport": &r.Transport, "source": &r.Source,
	} {
		_ = json.Unmarshal(members[name], field) // a value that is not a string is ignored
	}
	var at float64
	if json.Unmarshal(members["at"], &at) == nil {
		r.At = time.Unix(int64(at), 0)
	}
	if members["job"] != nil || !e.readBareJob() {
		e.readJob(members["job"], members["raw"])
	}
	if r.Job == nil && members["origin"] != nil {
		r.Origin = readOrigin(members["origin"], r.Raw)
	}
	return e
}

// readBareJob reads an entry that is the job itself, as a PHP delay queue stores it. The
// creation time stands in for the unknown time of the failure.
func (e *Entry) readBareJob() bool {
	job, err := core.DecodeAny(e.Stored)
	if err != nil {
		return false
	}
	r := &e.Record
	if job.ID == "" {
		job.ID = jobid.Derive(r.Queue, e.Stored)
	}
	r.Job = job
	e.ID = job.ID
	r.Error = cmp.Or(r.Error, job.Meta.String("lastError"))
	if created, known := job.Created(); known && r.At.IsZero() {
		r.At = created
	}
	return true
}

func (e *Entry) readJob(job, raw json.RawMessage) {
	r := &e.Record
	if len(job) == 0 || string(job) == "null" {
		if json.Unmarshal(raw, &r.Raw) != nil || len(raw) == 0 {
			e.ID = jobid.Derive(r.Queue, e.Stored)
			e.Err = errors.New("the record has no job")
			return
		}
		if _, err := core.DecodeAny(r.Raw); err != nil || r.Reason != jobrun.ReasonTooLarge {
			e.ID = jobid.Derive(r.Queue, r.Raw)
			e.Err = fmt.Errorf("the record keeps raw input that is not a job (%s)", r.Reason)
			return
		}
		job = r.Raw // earlier releases stored oversized jobs undecoded
	}
	decoded, err := core.DecodeAny(job)
	if err != nil {
		e.ID = jobid.Derive(r.Queue, e.Stored)
		e.Err = fmt.Errorf("the record's job cannot be read: %w", err)
		return
	}
	if decoded.ID == "" {
		decoded.ID = jobid.Derive(r.Queue, job)
	}
	r.Job = decoded
	e.ID = decoded.ID
}

// appendString writes a JSON string; HTML characters are left alone.
func appendString(dst []byte, text string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for _, c := range text { // invalid bytes become U+FFFD
		switch {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', byte(c))
		case c == '\n':
			dst = append(dst, '\\', 'n')
		case c == '\r':
			dst = append(dst, '\\', 'r')
		case c == '\t':
			dst = append(dst, '\\', 't')
		case c < ' ':
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			dst = utf8.AppendRune(dst, c)
		}
	}
	return append(dst, '"')
}
