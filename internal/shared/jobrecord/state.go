package jobrecord

import "github.com/goconsumer/consumer/core"

// State is a job's position in its life cycle.
type State string

// The states of a job. Package tracking describes them.
const (
	StateInactive  State = "inactive"
	StateDelayed   State = "delayed"
	StateActive    State = "active"
	StateFailed    State = "failed"
	StateComplete  State = "complete"
	StateDead      State = "dead"
	StateDiscarded State = "discarded"
)

// Finished reports whether s is complete, dead or discarded.
func (s State) Finished() bool { return s.rank() > 0 }

// rank decides between the final states of two copies of a job: the higher one wins.
func (s State) rank() int {
	switch s {
	case StateDiscarded:
		return 1
	case StateDead:
		return 2
	case StateComplete:
		return 3
	}
	return 0
}

// expires reports whether a record stays in the state until an update or the end of its retention.
func (s State) expires() bool { return s == StateInactive || s.Finished() }

// ReasonResultNotStored is the Reason of a complete job whose handler gave a result that could
// not be stored. The job's Error has the cause.
const ReasonResultNotStored = "result_not_stored"

// OutcomeLost is the outcome of an attempt whose worker crashed or lost the job.
const OutcomeLost core.Outcome = "lost"

// ReasonEmptied is the Reason of a job that was discarded because its queue was emptied.
const ReasonEmptied = "emptied"
