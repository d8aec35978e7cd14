package workflow

import (
	"context"
	"slices"
	"time"
)

// One change has at most this many steps and about this many bytes, so that it stays short.
const (
	callSteps = 250
	callBytes = 1 << 20
)

// store keeps workflows and derives their transitions. Each change is atomic, does a bounded amount
// of work, and is safe to repeat. Times are on the store's clock.
type store interface {
	changer
	maintainer
	reader

	// Up reports whether the latest call succeeded. It does not wait.
	Up(ctx context.Context) bool
	// InGrace reports whether steps must wait for new leases, while running ones renew theirs after an outage.
	InGrace() bool
	// quiet returns the same store, without a log of its outages.
	quiet() store
}

// changer has the calls of workers, submitters and operators.
type changer interface {
	add(ctx context.Context, a addition) (effects, error)
	// admit gives each delivery the lease of its step, or refuses it.
	admit(ctx context.Context, process string, deliveries []delivery) (effects, error)
	// record stores events of a process. With an earlyOwner, it admits one step of that process that
	// the events release, before its job is delivered.
	record(ctx context.Context, process string, events []event, earlyOwner string) (effects, error)
	// renew extends the leases of the deliveries that have an owner. It returns the positions of
	// those that are cancelled.
	renew(ctx context.Context, deliveries []delivery) (cancelled []int, err error)
	// advance continues the work that effects.more has left to the caller.
	advance(ctx context.Context, runs []string) (effects, error)
	control(ctx context.Context, run string, c command) (effects, error)
	// signal ends the wait of a signal step, or keeps the signal until that wait begins.
	signal(ctx context.Context, step ref, s signal) (effects, error)
	// confirm records that the broker has released steps. With retryAfter it records that their
	// publish has failed.
	confirm(ctx context.Context, process string, jobs []jobRef, retryAfter time.Duration) error
}

// maintainer has the calls with which hosts do what no other caller is responsible for.
type maintainer interface {
	// poll returns nil if no workflow is stored.
	poll(ctx context.Context) (*agenda, error)
	// unpublished returns, for each process, the released steps that no broker has confirmed. It
	// lists up to the given number of those whose publishers have failed.
	unpublished(ctx context.Context, limits map[string]int) (map[string]unpublishedSteps, error)
	// take releases such steps to the caller.
	take(ctx context.Context, process string, jobs []jobRef) (effects, error)
	// maintain applies timeouts and retentions that have passed, and takes over abandoned work.
	maintain(ctx context.Context, runs []string) (effects, error)
	// remove deletes finished runs before their retention has passed.
	remove(ctx context.Context, runs []string) (effects, error)
	// reconcile checks the unfinished steps of runs against their leases and the reports.
	reconcile(ctx context.Context, runs []string, endsRound bool) (effects, error)
	report(ctx context.Context, reports []queueReport) error
	// headroom is how many bytes may be added. If it is negative, workflows should be removed.
	headroom(ctx context.Context) (bytes int64, full bool, err error)
}

type reader interface {
	// header returns nil for an unknown id.
	header(ctx context.Context, id string) (*header, error)
	headers(ctx context.Context, q listing) ([]*header, totals, error)
	// indexes returns the index of each named step, or 0.
	indexes(ctx context.Context, run string, names []string) ([]int, error)
	// steps calls visit for each step until it returns false. Its memory is bounded.
	steps(ctx context.Context, run string, indexes []int, wanted stepParts, visit func(storedStep) bool) error
	// countWithdrawn counts the jobs of a process that are at the broker and will not run. It
	// forgets those that were due more than goneAfter ago.
	countWithdrawn(ctx context.Context, process string, goneAfter time.Duration) (due, delayed int64, err error)
}

// ref addresses a step. A run is one submission of a workflow id, and indexes start at 1.
type ref struct {
	run   string
	index int
}

// jobRef addresses one of the jobs of a step.
type jobRef struct {
	ref
	revision int64 // 0 in an event = the current one
}

// addition is a part of a submission, or steps that a running step adds.
type addition struct {
	run        string
	parent     int // 0 for a submission
	maxSteps   int // the most steps that the workflow may have after this addition
	steps      []addedStep
	submission *submission
}

type submission struct {
	id                 string
	info               info
	timeout, retention time.Duration
	processes          []string // the processes of all steps of the submission
	stored             int      // the number of steps in the earlier parts
	isLast             bool
}

type addedStep struct {
	plan
	job         string // the delay in microseconds, a space and the envelope; for a signal step, its timeout and a space
	hasFallback bool
	storedNeeds []int // the indexes of needs that are already stored
	newNeeds    []int // the positions of needs in this addition, from 1
}

// delivery is a job that a worker holds.
type delivery struct {
	jobRef
	owner                 string // unique to the delivery
	replayed, redelivered bool
}

// event is something that has happened to a step's job. While a delivery holds the lease of the
// step, most events of other deliveries are ignored.
type event struct {
	jobRef
	// owner is the owner name of the delivery that reports the event, or "" for an operator.
	owner string
	kind  eventKind
	ended *attempt
	// queued is set if the broker has the job after the event.
	queued *queuedJob
	// value is a result, or for eventMoved the process.
	value string
	// skipped has the steps that a success skips.
	skipped []int
}

type eventKind string

const (
	eventSucceeded eventKind = "succeeded" // it counts for any job of the step
	eventDead      eventKind = "dead"
	eventCrashed   eventKind = "crashed" // eventDead that ignores the lease, whose owner has died
	eventFailed    eventKind = "failed"
	eventCancelled eventKind = "cancelled"

	eventReturned eventKind = "returned" // the job has gone back to the broker
	eventReplaced eventKind = "replaced" // this job, which has a higher revision, replaces the step's job
	eventMoved    eventKind = "moved"
	eventDeleted  eventKind = "deleted" // the job was deleted from its queue, so the step is released again
	eventDropped  eventKind = "dropped" // the job was withdrawn, and has now left its queue
	eventResult   eventKind = "result"

	eventStarted   eventKind = "started" // the two ends of an early admission
	eventUnstarted eventKind = "unstarted"

	// eventTimedOut ends the wait of a signal step if its time has passed, or with a value before that.
	eventTimedOut eventKind = "timed out"
)

type queuedJob struct {
	delay     time.Duration
	attempt   int
	abandoned bool // its handler may still be running, so the lease is left to expire
}

// attempt describes how a step's job last ended, or the wait of a signal step.
type attempt struct {
	number         int
	started, ended time.Time
	reason, err    string

	// Only a wait has these.
	due, signalled time.Time
	sender         string
}

// signal has a rejection or a result, or neither.
type signal struct{ sender, rejection, result string }

type command struct {
	action   action
	from, to string // processes; the unfinished steps of the first go to the second
}

type action string

const (
	actionCancel   action = "cancel"
	actionForce    action = "force" // a cancel that also stops running steps and cleanup steps
	actionRetry    action = "retry"
	actionRepeat   action = "repeat" // a retry that also repeats the cleanup steps
	actionReassign action = "reassign"
)

// effects are what a change leaves to its caller.
type effects struct {
	// began is the start of the call, on the caller's clock.
	began time.Time
	// released has the steps that the caller must publish, by process.
	released map[string][]released
	// withdrawn has the jobs that will not run.
	withdrawn []jobRef
	// more has the runs whose remaining work the caller must do.
	more []string
	// early is the released step that is admitted early, or nil.
	early    *jobRef
	refusals []refusal
	notices  []notice

	base        int      // the number of steps before an addition
	reassigned  int      // the number of steps that have another process now
	deleting    []string // runs that are not deleted completely
	reconciling bool     // the round of reconciliation goes on
}

// released is a step to publish.
type released struct {
	jobRef
	job         string // the same form as addedStep.job
	conditional bool   // it is an always or failed step
	resent      *queuedJob
	lost        bool // the broker has had this job before
}

type refusal struct {
	why      refusalKind
	position int
	ended    attempt // set only with refusedDead
}

// refusalKind is one of these, the State of a workflow that does not allow a command, or the EndedBy of
// a wait that a signal is too late for.
type refusalKind string

const (
	refusedMissing refusalKind = "missing"

	refusedExists     refusalKind = "exists"
	refusedTooMany    refusalKind = "too many"
	refusedNotRunning refusalKind = "not running"
	refusedNameTaken  refusalKind = "name taken"

	refusedSucceeded  refusalKind = "succeeded"
	refusedDead       refusalKind = "dead"
	refusedStopped    refusalKind = "stopped"
	refusedEnded      refusalKind = "ended"
	refusedHandled    refusalKind = "handled" // a fallback takes the place of the step
	refusedSuperseded refusalKind = "superseded"
	refusedOwned      refusalKind = "owned"    // temporary: another delivery has the lease
	refusedResuming   refusalKind = "resuming" // temporary: a retry is waiting for cleanup steps

	refusedStepsRunning refusalKind = "steps running"

	refusedNotSignal refusalKind = "not a signal"
	refusedRepeated  refusalKind = "repeated" // the step has the same signal already
)

// refused returns the reason if the store refused the only request of a call, or "".
func (e effects) refused() refusalKind {
	if len(e.refusals) == 0 {
		return ""
	}
	return e.refusals[0].why
}

// notice is a fact for the log.
type notice struct {
	kind       noticeKind
	workflowID string
	detail     string // the final state, or the process
}

type noticeKind string

const (
	noticeEnded   noticeKind = "ended"
	noticeLost    noticeKind = "lost"
	noticeStalled noticeKind = "stalled"
	noticeMissing noticeKind = "missing" // it has a run in place of a workflow id
)

// agenda is the result of a poll.
type agenda struct {
	totals
	ended    map[State]int // counts all workflows that have ever ended, by state
	due      []string      // runs to maintain
	timedOut []ref         // up to callSteps signal steps whose time has passed
	watched  []string      // processes whose queues reconciliation wants reports about

	// mustReconcile is set if the caller has claimed the next call of reconcile. It must make that call even without runs.
	mustReconcile bool
	// toReconcile has the runs for that call, up to maxReconciledRuns.
	toReconcile []string
}

const maxReconciledRuns = 200

// dueOnce lists a run once even if its timer and its work are both due. A script would take the
// second mention for a second timeout, which cancels the cleanup steps.
func (a *agenda) dueOnce() []string { return slices.Compact(slices.Sorted(slices.Values(a.due))) }

type totals struct {
	byState map[State]int
	stalled int
	// awaiting counts the workflows with a step that waits for its signal, and parked those of them that
	// have nothing else to do. A poll leaves both 0.
	awaiting, parked int
}

// unpublishedSteps describes the released steps of one process that no broker has confirmed.
type unpublishedSteps struct {
	size    int
	expired []jobRef
}

// queueReport is what a host has seen of a process. A zero time means never.
type queueReport struct {
	process   string
	hasWorker bool
	// idleAt and emptyAt are times on the caller's clock.
	idleAt, emptyAt time.Time
}

// listing selects workflows by state or by one of the flags: the newest before a time, or the oldest.
type listing struct {
	state    State
	stalled  bool
	awaiting bool
	active   bool      // running and not parked
	before   time.Time // zero = no bound
	oldest   bool
	limit    int
}

// header is a workflow without its steps.
type header struct {
	Status
	run     string
	timeout time.Duration
	trace   map[string]string
	// isStopped is set from a cancellation or the timeout until a retry.
	isStopped bool

	// now is the time of the read.
	now time.Time
	// reconciledAt is when a host last reconciled any workflow.
	reconciledAt time.Time
}

// info is the part of a workflow's header that the store does not read.
type info struct {
	Name  string            `json:"name,omitempty"`
	Trace map[string]string `json:"trace,omitempty"` // members of every step's meta
}

// plan is the part of a step that its outcomes do not change, apart from its needs and its job.
type plan struct {
	when          When
	process, name string
	parent        int
	jobType       string
}

func (p plan) isSignal() bool { return p.process == "" }

// stepParts selects the optional parts of a storedStep.
type stepParts struct{ attempt, result, needs, added, fallback, job bool }

// storedStep is a step without the names of its needs and of its parent.
type storedStep struct {
	StepStatus
	index, parent int
	complete      bool // it has succeeded, and no step that it added has failed or is unfinished
	needs, added  indexRanges
	revision      int64
	hasFallback   bool // a fallback needs it, or a step that has added it
	// envelope is empty once the step has succeeded, unless it is a cleanup step or has returned a result.
	envelope string
}

// nextCall returns how many of the items fit in one call.
func nextCall[T any](items []T, size func(T) int) (n int) {
	for bytes := 0; n < min(len(items), callSteps) && bytes < callBytes; n++ {
		bytes += size(items[n])
	}
	return n
}
