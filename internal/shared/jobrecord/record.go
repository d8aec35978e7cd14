package jobrecord

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Summary has the fields of a record that users see. tracking.Job describes them.
type Summary struct {
	ID            string
	Seq           int64
	Process, Type string
	State         State
	Priority      core.Priority

	Result   json.RawMessage
	Progress Progress

	Attempt, MaxAttempts int
	Attempts             []Attempt
	Error, Reason        string
	Cancelled            bool

	CreatedAt, UpdatedAt, RunAt, StartedAt, FailedAt, FinishedAt time.Time
}

// Progress is the latest progress report of a job.
type Progress struct {
	Done, Total int64
	Percent     int
	Data        json.RawMessage
}

// Attempt is one run of a job's handler.
type Attempt struct {
	Number                int
	Worker                string
	StartedAt, FinishedAt time.Time
	Outcome               core.Outcome
	Error                 string
	// Version numbers the last update that was applied to the attempt, so that a duplicate is recognised.
	Version int
}

func (a Attempt) duration() time.Duration { return max(a.FinishedAt.Sub(a.StartedAt), 0) }

// Record is a job with its bookkeeping.
type Record struct {
	Summary
	// Slot tells apart the records of an entry.
	Slot int
	// SeqAt is the offset of Seq in the result of Entry.Encode. A new record has one byte there, for a script to replace.
	SeqAt       int
	PublishedAs string    // the publisher's name for Process, if that differs
	Publishes   []Publish // oldest first
	Reports     int64     // progress reports made by id; each restarts the handler's time limit

	// Revision is the revision of the current publish.
	Revision int64
	// Step is the attempts plus deferrals of the run that set the state. The runs of a revision are ordered by Step and then
	// by StepAt.
	Step int
	// StepAt is the start of the run that set the state.
	StepAt time.Time
	// Due is the time at which maintenance next handles the record.
	Due time.Time

	// A removed record is invisible. It stays for its marker, and so that a late update
	// does not recreate the job.
	Removed          bool
	RemoveOnComplete bool
	HasPayload       bool
	HasLogs          bool
	MetaOmitted      bool // the meta was too large to store

	// Publishes that are missing from the list are cancelled by revision.
	ForgottenBelow int64     // lower revisions may be missing
	Floor          int64     // lower revisions are cancelled
	MarkerUntil    time.Time // the cancellation by floor ends at this time

	// Hosts that do not know the publish list cancel by these.
	CancelBelow int64
	Outstanding []int64 // cancelled revisions that are still at the broker

	// LockedUntil is set while Republish publishes a new revision. Cancels and other republishes are refused until then.
	LockedUntil time.Time

	// EarlierResult is the result of an earlier revision; see inheritResult.
	EarlierResult json.RawMessage

	// Publisher is meta.publishedBy. The record has it too, because it can outlive the envelope.
	Publisher string

	// Address is where the current publish was last seen. It is empty if an earlier release has written the record.
	Address string
	// IsCopy marks the record of a subscriber that the job was not published to.
	IsCopy bool

	// Envelope is stored apart from the record. A tracker fills it when it loads a record, but not for an edit.
	Envelope []byte
}

// Visible reports whether the record exists and is not removed.
func (r *Record) Visible() bool { return r.State != "" && !r.Removed }

// Current returns the publish that the record shows, or nil.
func (r *Record) Current() *Publish {
	if i := slices.IndexFunc(r.Publishes, func(p Publish) bool { return p.Current }); i >= 0 {
		return &r.Publishes[i]
	}
	return nil
}

// Edit is a record being changed. An unknown job has only its ID. Setting Envelope
// replaces the stored one. Stores drop the envelope and log of a removed record, and
// give a record without Seq the next number.
type Edit struct {
	Record
	// ListedIn is the index that listed the record before the edit.
	ListedIn Index
	// Changed tells the store to write the edit.
	Changed bool
	// Deleted tells the store to delete the record. It counts only if Changed is set.
	Deleted bool
	Logs    []LogLine
	Events  []Event
	Worked  time.Duration

	// These change the index of stale messages for publishes that were dropped from the record.
	forgottenStale []Publish
	GoneStale      []StaleMessage

	Reach     reach
	Withdrawn bool // This change has cancelled the job while it was waiting.
}

// Index returns the zero index for a record that is not listed.
func (r *Record) Index() Index {
	if !r.Visible() {
		return Index{}
	}
	return Index{Process: r.Process, Type: r.Type, State: string(r.State)}
}

// RetainedSince is the start of a record's retention.
func (r *Record) RetainedSince() time.Time {
	if r.State.Finished() {
		return r.FinishedAt
	}
	return r.UpdatedAt
}

// Index names the records that share a process, type and state.
type Index struct{ Process, Type, State string }
