package jobrecord

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Subject describes the job that an update is about, as its publisher or worker has it.
type Subject struct {
	Job         *core.Job // read only, and cut to the size limits
	HasPayload  bool
	MetaOmitted bool
	Process     string
	Place       Place
	Publisher   string // see Record.Publisher
	Step        int    // attempts plus deferrals
	Identity
	IsEvent    bool // the job is a CloudEvent
	Repeatable bool // the job can be delivered again long after it has finished

	// RunID identifies the run. It is 0 for a publish.
	RunID int64
	// MaxAttempts is the limit that the worker's retry policy gives the job.
	MaxAttempts int
	Redelivered bool
	// ExemptFromCancel lets this foreign job run, because the worker already drops an identical message for the cancellation.
	ExemptFromCancel bool
}

// Report has a handler's progress, result and log lines since the last update.
type Report struct {
	Progress *Progress
	Result   json.RawMessage
	Logs     []LogLine
}

// Update is one observation of a job: a publish, or the start, reports and outcome of a run.
// Applying it a second time has no effect.
type Update struct {
	Subject
	Report
	// At is the time of the publish or of the handler's start. For a run without a handler, it is the time of the worker's decision.
	At         time.Time
	Ran        bool          // a handler started
	Waiting    bool          // the worker holds the job, which may not start yet
	Attempt    Attempt       // zero for a publish
	Status     PublishStatus // only for a publish
	Reason     string
	WaitReason string    // why a job that is due was postponed, such as for a limit
	Failed     bool      // the run has failed without using an attempt
	RunAt      time.Time // the end of the delay that follows the publish or run
	// BlocksKey reports that the later jobs of its ordering key wait for the job.
	BlocksKey bool

	// Checkpointed is the job with the checkpoint that the run has saved. It is nil if the checkpoint is unchanged.
	Checkpointed *core.Job

	// FoundCancelled is an output of Apply. It reports that the publish is cancelled.
	FoundCancelled bool
}

// PublishStatus is the broker's answer to a publish.
type PublishStatus int

const (
	// PublishConfirmed means that the broker has the job.
	PublishConfirmed PublishStatus = iota
	// PublishRefused means that the publish has failed. Apply deletes the record that has travelled with the job.
	PublishRefused
)

// IsPublish reports whether the update comes from a publisher, and not from a worker.
func (u *Update) IsPublish() bool { return !u.Ran && u.Attempt.Outcome == "" }

// state returns the state to which a worker's update leads.
func (u *Update) state() State {
	state, _ := Transition(u.Attempt.Outcome)
	return state
}

// StoredEnvelope returns the job's envelope without the members that have their default or that the record has too.
// They are a fifth of a small job. For example, with other members left out:
//
//	{"v":1,"jobId":"a","meta":{"x":1,"trackingRev":100},"attempt":1,...}
//	{"jobId":"a","meta":{"x":1},...}
func (s *Subject) StoredEnvelope() []byte {
	body := s.Job.As(core.FormatJob).Append(nil)
	if bytes.HasPrefix(body, []byte(`{"v":1,`)) {
		body = body[len(`{"v":1`):]
		body[0] = '{'
	}

	// The revision and the attempt are removed together, and only if they are adjacent.
	endOfMeta := append(make([]byte, 0, 64), `"`+RevisionKey+`":`...)
	endOfMeta = strconv.AppendInt(endOfMeta, s.Revision, 10)
	endOfMeta = append(endOfMeta, '}')
	redundant := append(endOfMeta, `,"attempt":1,`...)
	isPlainFirstAttempt := s.Tag == RevisionTag && s.Job.Attempt == 1
	if !isPlainFirstAttempt || !bytes.HasSuffix(s.Job.Meta.JSON(), endOfMeta) || bytes.Count(body, redundant) != 1 {
		return body
	}
	before, after, _ := bytes.Cut(body, redundant)
	stored := bytes.TrimRight(before, ", \t\r\n")
	stored = append(stored, "},"...)
	return append(stored, after...)
}
