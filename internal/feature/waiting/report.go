package waiting

import (
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

func topicOf(process string) state.Topic {
	return state.Topic{Kind: state.WaitingReports, Name: process}
}

// report describes the waiting jobs of one engine. Its times are milliseconds from when it was
// made, so the clocks of the hosts do not matter to a reader.
type report struct {
	Groups []group       `json:"groups"`
	age    time.Duration // the age of the report when it was read
}

// group is the jobs of one reason and key.
type group struct {
	Reason    string   `json:"reason"`
	Key       string   `json:"key,omitempty"` // empty for jobs without a key, and for the less busy keys
	InWorker  cohort   `json:"in_worker,omitzero"`
	Postponed []cohort `json:"postponed,omitempty"`
}

// cohort is a number of jobs that return between From and To.
type cohort struct {
	Jobs int64 `json:"jobs"`
	// Waited is how long the oldest of the jobs has waited.
	Waited int64 `json:"waited"`
	From   int64 `json:"from,omitempty"`
	To     int64 `json:"to,omitempty"`
}

// lifetime is how long the report has anything to tell.
func (r report) lifetime() time.Duration {
	if len(r.Groups) == 0 {
		return 0
	}
	longest := freshFor
	for _, g := range r.Groups {
		for _, c := range g.Postponed {
			longest = max(longest, time.Duration(c.To)*time.Millisecond)
		}
	}
	return longest
}
