package jobrecord

import (
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
)

// The names of events.
const (
	// EventEnqueue accompanies every new envelope, in all releases.
	EventEnqueue       = "enqueue"
	eventPromotion     = "promotion"
	eventStart         = "start"
	eventProgress      = "progress"
	eventLog           = "log"
	eventFailedAttempt = "failed_attempt"
	eventFailed        = "failed"
	eventComplete      = "complete"
	eventDiscard       = "discard"
	eventRemove        = "remove"
	eventError         = "error"
)

func (e *Edit) emit(name string, at time.Time) {
	e.Events = append(e.Events, Event{
		Name: name, Time: at, JobID: e.ID, Process: e.Process, Type: e.Type, State: string(e.State),
		Attempt: e.Attempt, Progress: e.Progress.Percent, Error: errtext.Cut(e.Error, 200),
	})
}

// Event is one change of a job. The store sets its ID.
type Event struct {
	ID                                       string
	Name, JobID, Process, Type, State, Error string
	Attempt, Progress                        int
	Time                                     time.Time
}

// LogLine is one line of a job's log.
type LogLine struct {
	Time    time.Time
	Attempt int
	Text    string
}
