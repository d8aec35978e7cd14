package core

import "time"

// EventKind is the type of an Event.
type EventKind uint8

// Event kinds, each with the Event fields that it sets.
const (
	EventStarted          EventKind = iota + 1 // a handler is about to run: Job, Wait
	EventFinished                              // a decision is durable: Job (nil when malformed; IDs has the dead letter's id), Outcome, Cost, Wait, …
	EventExpired                               // meta.deadline passed; EventFinished (discarded) follows
	EventTimedOut                              // a handler was cancelled by its time limit
	EventStuck                                 // a handler ignored its cancellation: Stack
	EventStuckReturned                         // a stuck handler returned and its result was ignored: Outcome, if it succeeded
	EventPanicked                              // a handler panicked: Err, Stack
	EventStale                                 // a settlement was dropped because ownership of the job was lost
	EventSettleError                           // a settlement failed and will be retried: Err, N failures
	EventRedelivered                           // unacknowledged deliveries were recovered: Cause, N, IDs
	EventSuspect                               // a suspected poison job will run in isolation: Job, N recoveries
	EventDeadOverflow                          // dead letters dropped by on_full: drop_oldest: N, IDs
	EventPriorityIgnored                       // meta.priority on a process with priority none
	EventStatus                                // the engine's status changed, or it is still not ready, after 5 s and then each minute: Status
	EventPublished                             // N jobs stored
	EventDelayLate                             // a delayed job became ready: Wait is how late
	EventRisks                                 // the current findings of one broker check: Cause names the check, Risks, N
	EventPrefetchRequeued                      // N jobs waited too long for a slot and are requeued, with no EventFinished
	EventWaiting                               // a job waits in admission: Job, Reason
	EventWaiters                               // all jobs that wait in admission, up to ten times a second while there are any: Waiters
	EventOptionIgnored                         // jobs lack the order or deadline that was asked for, at most once a minute for each Cause: Job, Cause, Reason (the remedy)
	EventNoProgress                            // a running job saves the same checkpoint again, at most every 10 s: Job, Wait since its last progress (0 once it gets further)
	EventDataLost                              // the broker has lost data that it had confirmed: Err
)

// Event describes a step in an engine, driver or publisher. Logs and metrics are derived from
// events.
type Event struct {
	Kind      EventKind
	Time      time.Time
	Process   string
	Transport string
	Queue     string
	Job       *Job
	Type      string // the registered type or pattern that matched, else "other": safe as a metric label
	Outcome   Outcome
	Reason    string        // see Decision.Reason and Wait.Reason
	Err       error         // the handler's or broker's error
	ErrText   string        // the error text that a dead letter would store
	Cost      time.Duration // handler run time
	Wait      time.Duration // time from Job.DueAt to the start; 0 = unknown
	Delay     time.Duration // time until the next attempt
	Next      int           // number of the next attempt; 0 = none
	N         int
	Cause     string
	IDs       []string
	Stack     []byte
	Status    Status
	Risks     []Risk
	Waiters   []Waiter // EventFinished has one if the job was postponed for a Wait

	// HandlerPayload is the payload as middleware has left it, for example decrypted. EventFinished has it if the
	// handler has returned an error, whose text may quote it.
	HandlerPayload []byte
}

// ReasonSpared is the Event.Reason of a failed run whose job keeps its attempt, as behind an open
// circuit breaker. Its outcome is OutcomeRequeued, like that of any other retry.
const ReasonSpared = "spared"

// Failed reports whether the event is the end of a failure: a retry, a failed run that a stage has
// spared, or a dead letter. ErrText has the error.
func (e *Event) Failed() bool {
	return e.Kind == EventFinished && e.Reason != ReasonReleased && (e.Outcome == OutcomeRequeued || e.Outcome == OutcomeDead)
}

// Waiter is a job that is due and cannot start yet.
type Waiter struct {
	Reason, Label string    // see Wait
	Due           time.Time // see Job.DueAt
}

// Listener receives events and must not be nil. Listeners are called in order for each event, and
// concurrently for different events. They must not block or retain the pointer. Panics are
// recovered.
type Listener func(*Event)
