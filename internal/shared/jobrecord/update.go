package jobrecord

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Subject is the job that an update is about.
type Subject struct {
	Job         *core.Job // read only, and cut to the size limits
	HasPayload  bool
	MetaOmitted bool
	Process     string
	Place       Place
	Publisher   string // see Record.Publisher
	Step        int    // attempts plus deferrals
	Identity
	IsEvent    bool // it is a CloudEvent
	Repeatable bool // it can be delivered again long after it has finished

	// RunID identifies the run. It is 0 for a publish.
	RunID int64
	// MaxAttempts is the limit that the worker's retry policy gives the job.
	MaxAttempts int
	Redelivered bool
	// Spared reports that an identical foreign job is dropped instead of this one.
	Spared bool
}

// Report is what a handler has reported since the last update.
type Report struct {
	Progress *Progress
	Result   json.RawMessage
	Logs     []LogLine
}

// Update is what a publisher or a worker has seen of a job. Applying it twice has no effect.
type Update struct {
	Subject
	Report
	// At is the time of the publish, of the handler's start, or of a decision that was made without a handler.
	At      time.Time
	Ran     bool          // a handler started
	Waiting bool          // its worker holds it in admission
	Attempt Attempt       // zero for a publish
	Status  PublishStatus // only for a publish
	Reason  string
	HeldBy  string    // why the job was postponed although it is due
	Failed  bool      // the run has failed, although the job keeps its attempt
	RunAt   time.Time // end of the delay that follows
	// BlocksKey reports that the later jobs of its ordering key wait for the job.
	BlocksKey bool

	// Checkpointed is the job with the checkpoint that its run has left. It is nil if that is unchanged.
	Checkpointed *core.Job

	// FoundCancelled is a result: Apply sets it if the job is cancelled.
	FoundCancelled bool
	// Created is a result: Apply sets it if the id was new.
	Created bool
}

// PublishStatus is the broker's answer to a publish.
type PublishStatus int

const (
	// PublishConfirmed means that the broker has the job.
	PublishConfirmed PublishStatus = iota
	// PublishPending precedes the answer. It records only a new id, because nothing can undo a change to a known one.
	PublishPending
	// PublishRefused deletes the record that was written before the answer.
	PublishRefused
)

// IsPublish reports whether the update is a publisher's.
func (u *Update) IsPublish() bool { return !u.Ran && u.Attempt.Outcome == "" }

// state returns the state to which a worker's update leads.
func (u *Update) state() State {
	state, _ := Transition(u.Attempt.Outcome)
	return state
}

// StoredEnvelope leaves out the members that are defaults or that the record has, which are a
// fifth of a small job.
func (s *Subject) StoredEnvelope() []byte {
	body := s.Job.As(core.FormatJob).Append(nil)
	if bytes.HasPrefix(body, []byte(`{"v":1,`)) {
		body = body[len(`{"v":1`):]
		body[0] = '{'
	}
	member := append(strconv.AppendInt(append(make([]byte, 0, 64), `"`+RevisionKey+`":`...), s.Revision, 10), '}')
	tail := append(member, `,"attempt":1,`...)
	if s.Tag != RevisionTag || s.Job.Attempt != 1 || !bytes.HasSuffix(s.Job.Meta.JSON(), member) || bytes.Count(body, tail) != 1 {
		return body
	}
	before, after, _ := bytes.Cut(body, tail)
	return append(append(bytes.TrimRight(before, ", \t\r\n"), "},"...), after...)
}
