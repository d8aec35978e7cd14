// Package model has the states of workflows and steps, and the contract between the feature and its stores.
package model

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/state/keeper"
)

// One change has at most this many steps and about this many bytes, so that it stays short.
const (
	CallSteps = 250
	CallBytes = 1 << 20
)

// Store keeps workflows and derives their transitions. Each change is atomic, does a bounded amount
// of work, and is safe to repeat. Times are on the store's clock.
type Store interface {
	changer
	maintainer
	reader

	// Up reports whether the latest call succeeded. It does not wait.
	Up(ctx context.Context) bool
	// InGrace reports whether steps must wait for new leases, while running ones renew theirs after an outage.
	InGrace() bool
	Renewal(interval time.Duration, renew func(context.Context) error) *keeper.Renewal
	// Quietly returns the same store, without a log of its outages.
	Quietly() Store
}

// changer has the calls of workers, submitters and operators.
type changer interface {
	Add(ctx context.Context, a Addition) (Effects, error)
	// Admit gives each delivery the lease of its step, or refuses it.
	Admit(ctx context.Context, process string, deliveries []Delivery) (Effects, error)
	// Record stores events of a process. With an earlyOwner, it admits one step of that process that
	// the events release, before its job is delivered.
	Record(ctx context.Context, process string, events []Event, earlyOwner string) (Effects, error)
	// Renew extends the leases of the deliveries that have an owner. It returns the positions of
	// those that are cancelled.
	Renew(ctx context.Context, deliveries []Delivery) (cancelled []int, err error)
	// Advance continues the work that effects.more has left to the caller.
	Advance(ctx context.Context, runs []string) (Effects, error)
	Control(ctx context.Context, run string, c Command) (Effects, error)
	// Signal ends the wait of a signal step, or keeps the signal until that wait begins.
	Signal(ctx context.Context, step Ref, s Signal) (Effects, error)
	// Confirm records that the broker has released steps. With retryAfter it records that their
	// publish has failed.
	Confirm(ctx context.Context, process string, jobs []JobRef, retryAfter time.Duration) error
}

// maintainer has the calls with which hosts do what no other caller is responsible for.
type maintainer interface {
	// Poll returns nil if no workflow is stored.
	Poll(ctx context.Context) (*Agenda, error)
	// Unpublished returns, for each process, the released steps that no broker has confirmed. It
	// lists up to the given number of those whose publishers have failed.
	Unpublished(ctx context.Context, limits map[string]int) (map[string]UnpublishedSteps, error)
	// Take releases such steps to the caller.
	Take(ctx context.Context, process string, jobs []JobRef) (Effects, error)
	// Maintain applies timeouts and retentions that have passed, and takes over abandoned work.
	Maintain(ctx context.Context, runs []string) (Effects, error)
	// Remove deletes finished runs before their retention has passed.
	Remove(ctx context.Context, runs []string) (Effects, error)
	// Reconcile checks the unfinished steps of runs against their leases and the reports.
	Reconcile(ctx context.Context, runs []string, endsRound bool) (Effects, error)
	Report(ctx context.Context, reports []QueueReport) error
	// FreeSpace is how many bytes may be added. If it is negative, workflows should be removed.
	FreeSpace(ctx context.Context) (bytes int64, full bool, err error)
}

type reader interface {
	// Header returns nil for an unknown id.
	Header(ctx context.Context, id string) (*Header, error)
	Headers(ctx context.Context, q Listing) ([]*Header, Totals, error)
	// Indexes returns the index of each named step, or 0.
	Indexes(ctx context.Context, run string, names []string) ([]int, error)
	// Steps calls visit for each step until it returns false. Its memory is bounded.
	Steps(ctx context.Context, run string, indexes []int, wanted StepParts, visit func(StoredStep) bool) error
	// CountWithdrawn counts the jobs of a process that are at the broker and will not run. It
	// forgets those that were due more than goneAfter ago.
	CountWithdrawn(ctx context.Context, process string, goneAfter time.Duration) (due, delayed int64, err error)
}

// Ref addresses a step. A run is one submission of a workflow id, and indexes start at 1.
type Ref struct {
	Run   string
	Index int
}

// JobRef addresses one of the jobs of a step.
type JobRef struct {
	Ref
	Revision int64 // 0 in an event = the current one
}

// Addition is a part of a submission, or steps that a running step adds.
type Addition struct {
	Run        string
	Parent     int // 0 for a submission
	MaxSteps   int // the most steps that the workflow may have after this addition
	Steps      []AddedStep
	Submission *Submission
}

// Submission has the settings that come with the first steps of a workflow.
type Submission struct {
	ID                 string
	Info               Info
	Timeout, Retention time.Duration
	Processes          []string // the processes of all steps of the submission
	Stored             int      // the number of steps in the earlier parts
	IsLast             bool
}

// AddedStep is a step as a store receives it.
type AddedStep struct {
	Plan
	Job         string // the delay in microseconds, a space and the envelope; for a signal step, its timeout and a space
	HasFallback bool
	StoredNeeds []int // the indexes of needs that are already stored
	NewNeeds    []int // the positions of needs in this addition, from 1
}

// Delivery is a job that a worker holds.
type Delivery struct {
	JobRef
	Owner                 string // unique to the delivery
	Replayed, Redelivered bool
}

// Event is something that has happened to a step's job. While a delivery holds the lease of the
// step, most events of other deliveries are ignored.
type Event struct {
	JobRef
	// Owner is the owner name of the delivery that reports the event, or "" for an operator.
	Owner string
	Kind  EventKind
	Ended *Attempt
	// Queued is set if the broker has the job after the event.
	Queued *QueuedJob
	// Value is a result, or for EventMoved the process.
	Value string
	// Skipped has the steps that a success skips.
	Skipped []int
}

// EventKind says what has happened to a step's job.
type EventKind string

const (
	EventSucceeded EventKind = "succeeded" // it counts for any job of the step
	EventDead      EventKind = "dead"
	EventCrashed   EventKind = "crashed" // EventDead that ignores the lease, whose owner has died
	EventFailed    EventKind = "failed"
	EventCancelled EventKind = "cancelled"

	EventReturned EventKind = "returned" // the job has gone back to the broker
	EventReplaced EventKind = "replaced" // this job, which has a higher revision, replaces the step's job
	EventMoved    EventKind = "moved"
	EventDeleted  EventKind = "deleted" // the job was deleted from its queue, so the step is released again
	EventDropped  EventKind = "dropped" // the job was withdrawn, and has now left its queue
	EventResult   EventKind = "result"

	EventStarted   EventKind = "started" // the two ends of an early admission
	EventUnstarted EventKind = "unstarted"

	// EventTimedOut ends the wait of a signal step if its time has passed, or with a value before that.
	EventTimedOut EventKind = "timed out"
)

// QueuedJob describes a job that is at its broker.
type QueuedJob struct {
	Delay     time.Duration
	Attempt   int
	Abandoned bool // its handler may still be running, so the lease is left to expire
}

// Attempt describes how a step's job last ended, or the wait of a signal step.
type Attempt struct {
	Number         int
	Started, Ended time.Time
	Reason, Err    string

	// Only a wait has these.
	Due, Signalled time.Time
	Sender         string
}

// Signal has a rejection or a result, or neither.
type Signal struct{ Sender, Rejection, Result string }

// Command is an operator's change to a whole workflow.
type Command struct {
	Action   Action
	From, To string // processes; the unfinished steps of the first go to the second
}

// Action is the kind of a Command.
type Action string

const (
	ActionCancel   Action = "cancel"
	ActionForce    Action = "force" // a cancel that also stops running steps and cleanup steps
	ActionRetry    Action = "retry"
	ActionRepeat   Action = "repeat" // a retry that also repeats the cleanup steps
	ActionReassign Action = "reassign"
)

// Effects are what a change leaves to its caller.
type Effects struct {
	// Began is the start of the call, on the caller's clock.
	Began time.Time
	// Released has the steps that the caller must publish, by process.
	Released map[string][]Released
	// Withdrawn has the jobs that will not run.
	Withdrawn []JobRef
	// More has the runs whose remaining work the caller must do.
	More []string
	// Early is the released step that is admitted early, or nil.
	Early    *JobRef
	Refusals []Refusal
	Notices  []Notice

	Base        int      // the number of steps before an addition
	Reassigned  int      // the number of steps that have another process now
	Deleting    []string // runs that are not deleted completely
	Reconciling bool     // the round of reconciliation goes on
}

// Released is a step to publish.
type Released struct {
	JobRef
	Job         string // the same form as AddedStep.job
	Conditional bool   // it is an always or failed step
	Resent      *QueuedJob
	Lost        bool // the broker has had this job before
}

// Refusal says why a store has not applied one element of a call.
type Refusal struct {
	Why      RefusalKind
	Position int
	Ended    Attempt // set only with RefusedDead
}

// RefusalKind is one of these, the State of a workflow that does not allow a command, or the EndedBy of
// a wait that a signal is too late for.
type RefusalKind string

const (
	RefusedMissing RefusalKind = "missing"

	RefusedExists     RefusalKind = "exists"
	RefusedTooMany    RefusalKind = "too many"
	RefusedNotRunning RefusalKind = "not running"
	RefusedNameTaken  RefusalKind = "name taken"

	RefusedSucceeded  RefusalKind = "succeeded"
	RefusedDead       RefusalKind = "dead"
	RefusedStopped    RefusalKind = "stopped"
	RefusedEnded      RefusalKind = "ended"
	RefusedHandled    RefusalKind = "handled" // a fallback takes the place of the step
	RefusedSuperseded RefusalKind = "superseded"
	RefusedOwned      RefusalKind = "owned"    // temporary: another delivery has the lease
	RefusedResuming   RefusalKind = "resuming" // temporary: a retry is waiting for cleanup steps

	RefusedStepsRunning RefusalKind = "steps running"

	RefusedNotSignal RefusalKind = "not a signal"
	RefusedRepeated  RefusalKind = "repeated" // the step has the same signal already
)

// Refused returns the reason if the store refused the only request of a call, or "".
func (e Effects) Refused() RefusalKind {
	if len(e.Refusals) == 0 {
		return ""
	}
	return e.Refusals[0].Why
}

// Notice is a fact for the log.
type Notice struct {
	Kind       NoticeKind
	WorkflowID string
	Detail     string // the final state, or the process
}

// NoticeKind says what a Notice reports.
type NoticeKind string

const (
	NoticeEnded   NoticeKind = "ended"
	NoticeLost    NoticeKind = "lost"
	NoticeStalled NoticeKind = "stalled"
	NoticeMissing NoticeKind = "missing" // it has a run in place of a workflow id
)

// Agenda is the result of a poll.
type Agenda struct {
	Totals
	Ended    map[State]int // counts all workflows that have ever ended, by state
	Due      []string      // runs to maintain
	TimedOut []Ref         // up to CallSteps signal steps whose time has passed
	Watched  []string      // processes whose queues reconciliation wants reports about

	// MustReconcile is set if the caller has claimed the next call of reconcile. It must make that call even without runs.
	MustReconcile bool
	// ToReconcile has the runs for that call, up to MaxReconciledRuns.
	ToReconcile []string
}

const MaxReconciledRuns = 200

// DueOnce lists a run once even if its timer and its work are both due. A script would take the
// second mention for a second timeout, which cancels the cleanup steps.
func (a *Agenda) DueOnce() []string { return slices.Compact(slices.Sorted(slices.Values(a.Due))) }

// Totals has the figures of all workflows, for the metrics.
type Totals struct {
	ByState map[State]int
	Stalled int
	// Awaiting counts the workflows with a step that waits for its signal, and parked those of them that
	// have nothing else to do. A poll leaves both 0.
	Awaiting, Parked int
}

// UnpublishedSteps describes the released steps of one process that no broker has confirmed.
type UnpublishedSteps struct {
	Size    int
	Expired []JobRef
}

// QueueReport is what a host has seen of a process. A zero time means never.
type QueueReport struct {
	Process   string
	HasWorker bool
	// IdleAt and EmptyAt are times on the caller's clock.
	IdleAt, EmptyAt time.Time
}

// Listing selects workflows by state or by one of the flags: the newest before a time, or the oldest.
type Listing struct {
	State    State
	Stalled  bool
	Awaiting bool
	Active   bool      // running and not parked
	Before   time.Time // zero = no bound
	Oldest   bool
	Limit    int
}

// Header is a workflow without its steps.
type Header struct {
	Status
	Run     string
	Timeout time.Duration
	Trace   map[string]string
	// IsStopped is set from a cancellation or the timeout until a retry.
	IsStopped bool

	// Now is the time of the read.
	Now time.Time
	// ReconciledAt is when a host last reconciled any workflow.
	ReconciledAt time.Time
}

// Info is the part of a workflow's header that the store does not read.
type Info struct {
	Name  string            `json:"name,omitempty"`
	Trace map[string]string `json:"trace,omitempty"` // members of every step's meta
}

// Plan is the part of a step that its outcomes do not change, apart from its needs and its job.
type Plan struct {
	When          When
	Process, Name string
	Parent        int
	JobType       string
}

// IsSignal reports whether the step waits for a signal, and so has no job.
func (p Plan) IsSignal() bool { return p.Process == "" }

// StepParts selects the optional parts of a StoredStep.
type StepParts struct{ Attempt, Result, Needs, Added, Fallback, Job bool }

// StoredStep is a step without the names of its needs and of its parent.
type StoredStep struct {
	StepStatus
	Index, ParentIndex int
	Complete           bool // it has succeeded, and no step that it added has failed or is unfinished
	NeedIndexes, Added IndexRanges
	Revision           int64
	HasFallback        bool // a fallback needs it, or a step that has added it
	// Envelope can be empty once the step has succeeded: if it had nothing to clean up, or ran under release 0.6.0 or earlier.
	Envelope string
}

// NextCall returns how many of the items fit in one call.
func NextCall[T any](items []T, size func(T) int) (n int) {
	for bytes := 0; n < min(len(items), CallSteps) && bytes < CallBytes; n++ {
		bytes += size(items[n])
	}
	return n
}

// RunName lets generic code read Run from the types that embed a Ref.
func (r Ref) RunName() string { return r.Run }

// Include adds the effects that a reconciliation can have.
func (e *Effects) Include(next Effects) {
	for process, steps := range next.Released {
		if e.Released == nil {
			e.Released = map[string][]Released{}
		}
		e.Released[process] = append(e.Released[process], steps...)
	}
	e.Withdrawn = append(e.Withdrawn, next.Withdrawn...)
	e.More = append(e.More, next.More...)
	e.Notices = append(e.Notices, next.Notices...)
	e.Reconciling = next.Reconciling
}
