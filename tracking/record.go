package tracking

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// record is a job with its bookkeeping.
type record struct {
	Job
	slot      int       // tells apart the records of an entry
	seqAt     int       // where Seq is in the entry, after that has been encoded
	origin    string    // the publisher's name for Process, if that differs
	publishes []publish // oldest first
	reports   int64     // progress reports made by id; each restarts the handler's time limit

	revision int64     // of the current publish
	step     int       // with stepAt, orders the runs of a revision
	stepAt   time.Time // start of the run that set the state
	due      time.Time // when the sweeper next handles the record

	// A removed record is invisible. It stays for its marker, and so that a late update
	// does not recreate the job.
	removed          bool
	removeOnComplete bool
	hasPayload       bool
	hasLogs          bool
	metaOmitted      bool // it was too large

	// Publishes that are missing from the list are cancelled by revision.
	forgottenBelow int64     // lower revisions may be missing
	floor          int64     // lower revisions are cancelled
	markerUntil    time.Time // end of that cancellation

	// Hosts that do not know the publish list cancel by these.
	cancelBelow int64
	outstanding []int64 // cancelled revisions that are still at the broker

	lockedUntil time.Time // a new revision is being published

	earlierResult json.RawMessage // of an earlier revision; see inheritResult

	// publisher is meta.publishedBy. The record has it too, because it can outlive the envelope.
	publisher string

	envelope []byte // stored apart from the record: load fills it, modify does not
}

func (r *record) visible() bool { return r.State != "" && !r.removed }

// current returns the publish that the record shows, or nil.
func (r *record) current() *publish {
	if i := slices.IndexFunc(r.publishes, func(p publish) bool { return p.current }); i >= 0 {
		return &r.publishes[i]
	}
	return nil
}

// job returns the public view of a loaded record.
func (r *record) job() Job {
	job := r.Job
	if p := r.current(); p != nil {
		job.identity = p.identity
	}
	if envelope, err := core.Decode(r.envelope); err == nil {
		if p := r.current(); p != nil && p.tag == revisionTag && envelope.Meta.Get(revisionKey) == nil {
			setRevision(envelope, r.revision)
		}
		job.Meta = encodable(envelope.Meta.JSON())
		if r.hasPayload {
			job.Payload = encodable(envelope.Payload)
		}
		if envelope.Origin() != nil {
			job.Origin = encodable(core.Members(r.envelope)["origin"])
		}
	}
	if r.publisher != "" && (job.Meta == nil || r.metaOmitted) {
		var meta core.Meta
		_ = meta.Set(jobmeta.PublishedBy, r.publisher) // A string always encodes.
		job.Meta = meta.JSON()
	}
	if job.Attempts == nil {
		job.Attempts = []Attempt{}
	}
	return job
}

// storedEnvelope leaves out the members that are defaults or that the record has, which are a
// fifth of a small job.
func (s *subject) storedEnvelope() []byte {
	body := s.job.As(core.FormatJob).Append(nil)
	if bytes.HasPrefix(body, []byte(`{"v":1,`)) {
		body = body[len(`{"v":1`):]
		body[0] = '{'
	}
	member := append(strconv.AppendInt(append(make([]byte, 0, 64), `"`+revisionKey+`":`...), s.revision, 10), '}')
	tail := append(member, `,"attempt":1,`...)
	if s.tag != revisionTag || s.job.Attempt != 1 || !bytes.HasSuffix(s.job.Meta.JSON(), member) || bytes.Count(body, tail) != 1 {
		return body
	}
	before, after, _ := bytes.Cut(body, tail)
	return append(append(bytes.TrimRight(before, ", \t\r\n"), "},"...), after...)
}

// encodable returns nil for JSON that is nested too deeply for encoding/json. One such job
// would otherwise break every listing that includes it.
func encodable(raw json.RawMessage) json.RawMessage {
	const maxDepth = 10_000
	if len(raw) > 2*maxDepth && !json.Valid(raw) {
		return nil
	}
	return raw
}

// edit is a record being changed. An unknown job has only its ID. Setting envelope
// replaces the stored one. Stores drop the envelope and log of a removed record, and
// give a record without Seq the next number.
type edit struct {
	record
	listedIn storage.Index // before the edit
	changed  bool          // store the edit
	deleted  bool          // with changed: delete the record
	logs     []storage.LogLine
	events   []storage.Event
	worked   time.Duration

	// These change the index of stale messages for publishes that were dropped from the record.
	forgottenStale []publish
	goneStale      []storage.StaleMessage

	withdrawn bool // This change has cancelled the job while it was waiting.
}

func (e *edit) emit(name EventName, at time.Time) {
	e.events = append(e.events, storage.Event{
		Name: string(name), Time: at, JobID: e.ID, Process: e.Process, Type: e.Type, State: string(e.State),
		Attempt: e.Attempt, Progress: e.Progress.Percent, Error: errtext.Cut(e.Error, 200),
	})
}
