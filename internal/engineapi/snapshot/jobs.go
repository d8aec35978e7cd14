// Package snapshot describes the jobs that run or wait at one moment, and the risks of a broker, for heartbeats and statistics.
package snapshot

import "time"

// Waiter is a job that is due and cannot start yet.
type Waiter struct {
	Reason, Label string    // see Wait
	Due           time.Time // see Job.DueAt
}

// RunningJob describes a busy slot. A bulk call is represented by its first job.
type RunningJob struct {
	ID, Type string
	Started  time.Time
	// Progressed is when its checkpoint or its number of finished steps last changed. It is zero before that.
	Progressed time.Time
}
