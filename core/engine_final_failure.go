package core

import (
	"cmp"

	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// A final failure is reported before the stages and the broker store it. A crash during the report therefore
// redelivers the job, and no record has called it dead.

// reportCrashes is how many recoveries beyond MaxCrashes a job may have and still be reported. A report that
// crashes its OS process would otherwise do so for ever.
const reportCrashes = 10

// FinalFailure is a job that is about to become a dead letter, or to be held.
type FinalFailure struct {
	Job                  *Job // it must not be modified; a malformed message has only an ID
	Queue, Reason, Error string
}

// owesReport reports whether a decided task has yet to go through Extension.Report.
func (e *Engine) owesReport(t *task) bool {
	isFinal := t.decision.Verdict == VerdictDead || t.decision.Reason == jobrun.ReasonHeld
	if !isFinal || t.reported || t.replaced || t.isLost() || t.isCancelled() {
		return false
	}
	if t.delivery.Found.N > e.settings.MaxCrashes+reportCrashes {
		e.settings.Logger.Error("final_failure.not_reported", "process", e.settings.Binding.Process, "job_id", t.id(),
			"detail", "the job is redelivered again and again, so its report may be what crashes the host")
		return false
	}
	return true
}

// reportFailure passes a task to the stages once its report has ended. Meanwhile another job is fetched in its place.
func (e *Engine) reportFailure(t *task) {
	if e.signals.quit.Err() != nil { // Nobody would wait for the report.
		t.decision = released()
		e.storeOutcomes([]*task{t})
		return
	}
	t.reported = true
	e.ledger.addReporting(1)
	e.onLoadChange()
	job := t.job
	if job == nil {
		job = &Job{ID: t.malformedID()}
	}
	failure := FinalFailure{Job: job, Queue: e.settings.Binding.Process, Reason: t.decision.Reason, Error: t.decision.Error}
	e.settings.report(failure, func() {
		e.storeOutcomes([]*task{t})
		e.ledger.addReporting(-1)
		e.onLoadChange()
	})
}

// malformedID is the id of the dead letter of a message that is no job.
func (t *task) malformedID() string {
	return cmp.Or(t.delivery.brokerID(), jobid.Derive(t.settings.Binding.Queue, t.delivery.Body))
}
