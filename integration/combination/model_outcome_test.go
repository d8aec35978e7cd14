package combination

import (
	"cmp"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/tracking"
)

// reportedDeathsAreReal compares the dead jobs that the status check sees with the runs.
func (m model) reportedDeathsAreReal() {
	for _, record := range m.failures {
		for _, job := range record.Dead {
			hasDied := func(p *publish) bool { return p.id == job.JobID && p.reached(tracking.StateDead) }
			if !workflow.IsStepID(job.JobID) {
				m.expect(job.JobID, slices.ContainsFunc(m.publishes, hasDied), "job %s is reported as dead, but did not fail", job.JobID)
			}
		}
	}
	for _, p := range m.publishes {
		death := lastOf(p.runs, func(r *run) bool { return r.state() == tracking.StateDead })
		if !m.fleet || !m.dead[p.identity] || death == nil {
			continue
		}
		isReported := func(record *outcome.Failures) bool {
			return record.Process == death.hold.process && record.DeadJobs() > 0
		}
		reason := cmp.Or(m.mayLoseLateWrite(death.hold, reportInterval), m.mayBeRedelivered(death.hold))
		m.expectUnless(reason, p, slices.ContainsFunc(m.failures, isReported), "the death of %s is not reported", p)
	}
}
