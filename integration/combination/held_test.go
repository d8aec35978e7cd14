package combination

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// Under retry_order: hold, a job fails for good once, and succeeds when an operator retries it. The model takes that
// for a deferral, so all rules apply unchanged.

// heldResult is the result of such a failure.
const heldResult = "HELD"

var errHeld = errors.New("scripted to be held")

// holdFailures rewrites the scripts of the jobs that would die.
func (s *scenario) holdFailures() {
	for _, next := range s.steps {
		if next.job == nil || next.job.partitionKey == "" { // A job without a key still dies.
			continue
		}
		last := next.job.Results[len(next.job.Results)-1]
		if slices.Contains([]string{"FAIL", "RETRY"}, last) {
			next.job.Results = []string{heldResult, "SUCCESS"}
		}
	}
}

// deferralsOf counts a hold as a deferral.
func deferralsOf(job *core.Job) int {
	if job.Meta.String("lastError") == errHeld.Error() {
		return job.Meta.Deferred() + 1
	}
	return job.Meta.Deferred()
}

// retryHeldJobs is a second operator, who retries the jobs that the statistics name, until ctx ends.
func (c *client) retryHeldJobs(ctx context.Context) {
	for wait.Sleep(ctx, 2*time.Second) {
		for _, process := range c.processes {
			stats, err := c.service.Queues.BrokerStats(ctx, process)
			if err != nil {
				continue
			}
			for _, key := range stats.Keys.Blocked {
				if key.Held {
					// The next round repeats it after an error. A job that is never freed keeps its queue from draining.
					_ = c.jobs.In(process).Actions.Resume(ctx, key.JobID)
				}
			}
		}
	}
}
