package tracking

import "time"

// EventName says what happened to a job.
type EventName string

// The events of a job.
const (
	EventEnqueue       EventName = "enqueue"        // published, retried, deferred or requeued
	EventPromotion     EventName = "promotion"      // its delay ended
	EventStart         EventName = "start"          // a handler started
	EventProgress      EventName = "progress"       // it reported progress
	EventLog           EventName = "log"            // its log has new lines
	EventFailedAttempt EventName = "failed_attempt" // an attempt failed and will be retried
	EventFailed        EventName = "failed"         // it became a dead letter
	EventComplete      EventName = "complete"       // it succeeded
	EventDiscard       EventName = "discard"        // it was cancelled, expired or discarded
	EventRemove        EventName = "remove"         // it was removed before its retention ended
	EventError         EventName = "error"          // its worker crashed or lost it
	// EventGap belongs to no job and has no ID. It means that events may have been
	// trimmed before this subscriber read them.
	EventGap EventName = "gap"
)

// Event is one change of a job.
type Event struct {
	ID       string    `json:"id"` // position in the stream, for EventFilter.After
	Name     EventName `json:"name"`
	Time     time.Time `json:"time"`
	JobID    string    `json:"job_id"`
	Process  string    `json:"process"`
	Type     string    `json:"type"`
	State    State     `json:"state"`
	Attempt  int       `json:"attempt"`
	Progress int       `json:"progress"`        // percent
	Error    string    `json:"error,omitempty"` // the first 200 bytes
}

// EventFilter selects events. The zero value selects all future events.
type EventFilter struct {
	JobID   string
	Process string
	After   string // resume after the event with this ID
}
