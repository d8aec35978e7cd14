package tracking

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/shared/addressbook"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// record is a job with its bookkeeping.
type record struct {
	Job
	// slot tells apart the records of an entry.
	slot int
	// seqAt is the offset of Seq in the encoded entry. Encoding sets it.
	seqAt     int
	origin    string    // the publisher's name for Process, if that differs
	publishes []publish // oldest first
	reports   int64     // progress reports made by id; each restarts the handler's time limit

	// revision is the revision of the current publish.
	revision int64
	// step is the attempts plus deferrals of the run that set the state. The runs of a revision are ordered by step and then
	// by stepAt.
	step int
	// stepAt is the start of the run that set the state.
	stepAt time.Time
	// due is the time at which maintenance next handles the record.
	due time.Time

	// A removed record is invisible. It stays for its marker, and so that a late update
	// does not recreate the job.
	removed          bool
	removeOnComplete bool
	hasPayload       bool
	hasLogs          bool
	metaOmitted      bool // the meta was too large to store

	// Publishes that are missing from the list are cancelled by revision.
	forgottenBelow int64     // lower revisions may be missing
	floor          int64     // lower revisions are cancelled
	markerUntil    time.Time // the cancellation by floor ends at this time

	// Hosts that do not know the publish list cancel by these.
	cancelBelow int64
	outstanding []int64 // cancelled revisions that are still at the broker

	// lockedUntil is set while Republish publishes a new revision. Cancels and other republishes are refused until then.
	lockedUntil time.Time

	// earlierResult is the result of an earlier revision; see inheritResult.
	earlierResult json.RawMessage

	// publisher is meta.publishedBy. The record has it too, because it can outlive the envelope.
	publisher string

	// address is where the current publish was last seen. It is empty if an earlier release has written the record.
	address string
	// isCopy marks the record of a subscriber that the job was not published to.
	isCopy bool

	// envelope is stored apart from the record. load fills it, and modify does not.
	envelope []byte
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
	job.addressLabel = addressbook.NewLabel(r.address)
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
		if r.State != StateComplete {
			job.Checkpoint = encodable(envelope.Checkpoint().Value)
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
	// listedIn is the index that listed the record before the edit.
	listedIn storage.Index
	// changed tells the store to write the edit.
	changed bool
	// deleted tells the store to delete the record. It counts only if changed is set.
	deleted bool
	logs    []storage.LogLine
	events  []storage.Event
	worked  time.Duration

	// These change the index of stale messages for publishes that were dropped from the record.
	forgottenStale []publish
	goneStale      []storage.StaleMessage

	reach     reach
	withdrawn bool // This change has cancelled the job while it was waiting.
}

func (e *edit) emit(name EventName, at time.Time) {
	e.events = append(e.events, storage.Event{
		Name: string(name), Time: at, JobID: e.ID, Process: e.Process, Type: e.Type, State: string(e.State),
		Attempt: e.Attempt, Progress: e.Progress.Percent, Error: errtext.Cut(e.Error, 200),
	})
}
