package core

import (
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

// EventKind says what an [Event] is about. It is a small integer.
type EventKind = eventkind.Kind

// The kinds that a source reports through [Notices], each with the fields that it sets. The engine's own kinds are internal.
const (
	EventRedelivered  = eventkind.Redelivered  // unacknowledged deliveries were recovered: Cause, N, IDs
	EventDeadOverflow = eventkind.DeadOverflow // dead letters dropped by on_full: drop_oldest: N, IDs
	EventDelayLate    = eventkind.DelayLate    // a delayed job became ready: Wait is how late
	EventDataLost     = eventkind.DataLost     // the broker has lost data that it had confirmed: Err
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
	Risks     []snapshot.Risk
	Waiters   []snapshot.Waiter // eventkind.Finished has one if the job was postponed for a Wait

	// HandlerPayload is the payload as middleware has left it, for example decrypted. eventkind.Finished has it if the
	// handler has returned an error, whose text may quote it.
	HandlerPayload []byte
}

// Failed reports whether the event is the end of a failure: a retry, a failed run that a stage has
// spared, or a dead letter. ErrText has the error.
func (e *Event) Failed() bool {
	return e.Kind == eventkind.Finished && e.Reason != jobrun.ReasonReleased && (e.Outcome == OutcomeRequeued || e.Outcome == OutcomeDead)
}

// Listener receives events and must not be nil. Listeners are called in order for each event, and
// concurrently for different events. They must not block or retain the pointer. Panics are
// recovered.
type Listener func(*Event)
