package combination

import (
	"net/http"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/tracking"
)

// acceptingWebhook lets hosts check the status and notify beside the other features.
type acceptingWebhook struct{}

func (acceptingWebhook) RoundTrip(request *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, request.Body.Close()
}

// reportedDeathsAreReal compares the dead jobs that the status check sees with the runs.
func (m model) reportedDeathsAreReal() {
	for _, record := range m.failures {
		for _, job := range record.Dead {
			hasDied := func(p *publish) bool { return p.id == job.JobID && p.reached(tracking.StateDead) }
			if !workflow.IsStepID(job.JobID) && !slices.ContainsFunc(m.publishes, hasDied) {
				m.errorf("job %s is reported as dead, but did not fail", job.JobID)
			}
		}
	}
	// A report can be lost with its host, or be late.
	if !m.fleet || m.has(func(e *event) bool { return e.isFault() }) {
		return
	}
	for _, p := range m.publishes {
		isReported := func(record *outcome.Failures) bool { return record.Process == p.process && record.DeadJobs() > 0 }
		if m.dead[p.identity] && !slices.ContainsFunc(m.failures, isReported) {
			m.errorf("the death of %s is not reported", p)
		}
	}
}
