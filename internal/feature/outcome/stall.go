package outcome

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Stall is a job that has saved the same checkpoint for longer than backlog_warning.
type Stall struct {
	// Host is set by Read.
	Host  Host   `json:"-"`
	JobID string `json:"job_id"`
	// Since is the time of its last progress, and At that of its latest save.
	Since time.Time `json:"since"`
	At    time.Time `json:"at"`
}

// followYield takes the EventFinished of a job. A yield without a new checkpoint is a deferral.
func (r *reporter) followYield(e *core.Event) {
	if e.Outcome == core.OutcomeDeferred && e.Reason == "" && e.Job.Checkpoint().Saves > 0 && e.ErrText == yieldText {
		r.followProgress(e, deferredFor(e, e.Job.Meta.Deferred()+1))
	}
}

var yieldText = core.ResultOf(core.ErrYield).Err.Error()

// followProgress takes the time since the last progress of an event's job.
func (r *reporter) followProgress(e *core.Event, stalled time.Duration) {
	isOverdue := r.isOverdue(stalled)
	r.mu.Lock()
	defer r.mu.Unlock()
	if record := r.findRecord(e.Job.Type); record != nil {
		r.endStall(record, e.Job.ID)
	}
	if !isOverdue {
		return
	}
	record := r.recordOf(e.Job.Type)
	if len(record.Stalls) < maxExamples {
		record.Stalls = append(record.Stalls, Stall{JobID: keptText(e.Job.ID), Since: e.Time.Add(-stalled), At: e.Time})
		r.noteChange()
	}
}

// endStall is called with mu held.
func (r *reporter) endStall(record *Failures, jobID string) {
	i := slices.IndexFunc(record.Stalls, func(s Stall) bool { return s.JobID == keptText(jobID) })
	if i >= 0 {
		record.Stalls = slices.Delete(record.Stalls, i, i+1)
		r.noteChange()
	}
}

// isOverdue reports whether work of this age is a problem.
func (r *reporter) isOverdue(age time.Duration) bool {
	process := r.feature.Config().Process(r.process)
	return process != nil && process.BacklogWarning > 0 && age > process.BacklogWarning
}
