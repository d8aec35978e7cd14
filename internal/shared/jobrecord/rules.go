package jobrecord

import "time"

const (
	// ActiveLease is for how long a worker may be silent before its job returns to inactive.
	ActiveLease = 15 * time.Second
	// RepublishTimeout limits how long a job is locked while it is published again.
	RepublishTimeout = 30 * time.Second
	// MaxTypeBytes limits the stored type of a job.
	MaxTypeBytes = 256

	// maxAttempts limits the runs that a record lists.
	maxAttempts = 25
	// publishReportDelay is the time within which a publisher stores its update, unless the store is down.
	publishReportDelay = 2 * time.Second
	// InactiveRetention is the default for ready jobs.
	InactiveRetention = 30 * 24 * time.Hour
)

// Rules are the methods that depend on how long records are kept.
type Rules struct {
	// Default is the retention of finished jobs.
	Default time.Duration
	// ByState overrides that, and the 30 days of a ready job.
	ByState map[State]time.Duration
}

// Retention returns for how long a record stays in a state.
func (r *Rules) Retention(state State) time.Duration {
	if d := r.ByState[state]; d > 0 {
		return d
	}
	if state == StateInactive {
		return InactiveRetention
	}
	return r.Default
}
