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
	// Version is the number of the last update that was applied to the attempt. A repeated update has no higher one.
	Version int
}

func (a Attempt) duration() time.Duration { return max(a.FinishedAt.Sub(a.StartedAt), 0) }

// Record is the stored state of a job in one process: the Summary, and the fields that the rules need.
type Record struct {
	Summary
	// Slot is the number of the record within its entry. The first has 0.
	Slot int
	// SeqOffset is the position of Seq in the result of Entry.Encode. A new record has a placeholder of one byte there,
	// which a Redis script replaces.
	SeqOffset   int
	PublishedAs string    // the publisher's name for Process, if that differs
	Publishes   []Publish // oldest first
	Reports     int64     // counts calls of Actions.SetProgress; each restarts the handler's time limit

	// Revision is the revision of the current publish.
	Revision int64
	// Step and StepAt are the step and the start time of the run that set the state.
	// The runs of a publish are ordered by Step, and then by StepAt.
	Step   int
	StepAt time.Time
	// Due is the time at which background maintenance next handles the record, for example to end its delay.
	Due time.Time

	// Removed hides the record from users. The record stays in the store to keep its cancellations,
	// and to prevent a late update from recreating the job.
	Removed          bool
	RemoveOnComplete bool
	HasPayload       bool
	HasLogs          bool
	MetaOmitted      bool // the meta was too large to store

	// The next three fields cancel publishes that have been pruned from the list. For example, pruning the waiting
	// revision 100 sets PrunedBelow to 101. A later cancellation raises Floor to 101, so workers drop revision 100.
	PrunedBelow int64     // lower revisions may have been pruned before they ended
	Floor       int64     // lower revisions are cancelled
	MarkerUntil time.Time // the cancellation by Floor ends at this time

	// CancelBelow is the highest cancelled revision plus one. In the base layout, it cancels all lower revisions.
	CancelBelow int64
	Outstanding []int64 // cancelled revisions that are still at the broker

	// LockedUntil is set while a republication publishes a new revision. Other changes are refused until then.
	LockedUntil time.Time

	// EarlierResult is the result of an earlier revision. A publish that is skipped as a duplicate inherits it.
	EarlierResult json.RawMessage

	// Publisher is a copy of meta.publishedBy, because the record can outlive the envelope.
	Publisher string

	// Address is the queue in which the current publish was last seen. It is empty if an earlier release has written the record.
	Address string
	// IsCopy marks the record of a subscriber that the job was not published to.
	IsCopy bool

	// Envelope is the encoded job, which is stored separately. A tracker loads it for a read, but not for an edit.
	Envelope []byte
}

// Visible reports whether the record exists and is not removed.
func (r *Record) Visible() bool { return r.State != "" && !r.Removed }

// Current returns the publish whose state the record has, or nil.
func (r *Record) Current() *Publish {
	if i := slices.IndexFunc(r.Publishes, func(p Publish) bool { return p.Current }); i >= 0 {
		return &r.Publishes[i]
	}
	return nil
}

// Edit is a record during a change, with the side effects that the store must write too.
//
// The Edit of an unknown job has only an ID. Setting Envelope replaces the stored envelope. The store deletes the
// envelope and log of a removed record. It gives the next sequence number to a record without Seq.
type Edit struct {
	Record
	// ListedIn is the index that listed the record before the edit.
	ListedIn Index
	// Changed tells the store to write the edit.
	Changed bool
	// Deleted tells the store to delete the record. It is ignored unless Changed is set.
	Deleted bool
	Logs    []LogLine     // the lines to append
	Events  []Event       // the events to append
	Worked  time.Duration // the handler time to add to the total

	// prunedStale has the cancelled publishes that this edit has pruned. Their messages stay in the stale index.
	prunedStale []Publish
	// DroppedStale has the messages of pruned publishes that have left the broker. The store removes them from that index.
	DroppedStale []StaleMessage

	// CancelScope says which subscribers a cancellation in this edit applies to.
	CancelScope cancelScope
	// Withdrawn reports that this edit has cancelled the job while it was waiting.
	Withdrawn bool
}

// Index returns the index that lists the record. It is zero if the record is not visible.
func (r *Record) Index() Index {
	if !r.Visible() {
		return Index{}
	}
	return Index{Process: r.Process, Type: r.Type, State: string(r.State)}
}

// RetainedSince returns the start of the record's retention period.
func (r *Record) RetainedSince() time.Time {
	if r.State.Finished() {
		return r.FinishedAt
	}
	return r.UpdatedAt
}

// Index names the records that share a process, type and state.
type Index struct{ Process, Type, State string }
