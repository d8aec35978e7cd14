package tracking

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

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

func (f EventFilter) matches(e *Event) bool {
	matchesJob := f.JobID == "" || f.JobID == e.JobID
	matchesProcess := f.Process == "" || f.Process == e.Process
	return e.Name == EventGap || (matchesJob && matchesProcess)
}

const eventPollInterval = 100 * time.Millisecond

// Subscribe delivers the events of all hosts in order. The channel is closed when ctx
// ends or the tracker is closed; store outages only delay it. Each subscriber reads the
// store at its own pace, so a slow one delays nobody else.
func (t *Tracker) Subscribe(ctx context.Context, filter EventFilter) (<-chan Event, error) {
	events, position, err := t.store.Events(ctx, filter.After)
	if errors.Is(err, storage.ErrBadPosition) {
		return nil, fmt.Errorf("%w: %q is not an event id", ErrInvalid, filter.After)
	}
	if err != nil {
		return nil, storeError(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(t.running, cancel)
	out := make(chan Event)
	go func() {
		defer close(out)
		defer cancel()
		defer stop()
		for deliver(ctx, out, events, filter) && (len(events) > 0 || wait.Sleep(ctx, eventPollInterval)) {
			more, next, err := t.store.Events(ctx, position)
			events = more
			if err == nil {
				position = next
			}
		}
	}()
	return out, nil
}

// deliver sends the matching events. It reports false once ctx has ended.
func deliver(ctx context.Context, out chan<- Event, events []jobrecord.Event, filter EventFilter) bool {
	for _, stored := range events {
		event := Event{
			ID: stored.ID, Name: EventName(stored.Name), Time: stored.Time, JobID: stored.JobID, Process: stored.Process, Type: stored.Type,
			State: State(stored.State), Attempt: stored.Attempt, Progress: stored.Progress, Error: stored.Error,
		}
		isHidden := event.Name != EventGap && !access.Serves(ctx, event.Process)
		if isHidden || !filter.matches(&event) {
			continue
		}
		select {
		case out <- event:
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}
