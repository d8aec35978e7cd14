package status

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
)

// minKeyBlock lets the first retries of a job pass without a problem.
const minKeyBlock = 10 * time.Second

// blockedKeys has one problem for each process, which describes the key that matters most.
func blockedKeys(_ context.Context, f *facts) (problems []Problem, _ error) {
	for _, q := range f.queues() {
		key, found := q.blockedKey()
		if !found {
			continue
		}
		problem := Problem{
			Severity: Warning, Subject: q.Process, Processes: []string{q.Process}, Since: ago(seconds(key.Seconds)),
			Message: fmt.Sprintf("key %s of process %s has been blocked for %s by job %s, with %s behind it",
				strconv.Quote(key.Key), q.Process, span(seconds(key.Seconds)), strconv.Quote(key.JobID), count(key.Behind, "job", "jobs")),
			Remedy: "remove the cause and run " + idCommand("jobs", "retry", key.JobID) + ", or skip the job with " + idCommand("jobs", "cancel", key.JobID),
			Page:   page("job", "id", key.JobID, "process", q.Process), Command: showCommand("jobs", key.JobID),
			brief:       fmt.Sprintf("a key of process %s has been blocked for %s, with %s behind it", q.Process, span(seconds(key.Seconds)), count(key.Behind, "job", "jobs")),
			briefRemedy: "remove the cause, then retry or cancel the job that blocks it",
		}
		problem.Incident = f.incidentOfJob(q.Process, key.JobID)
		problem.sizes = map[string]int64{"blocked keys": q.Keys.BlockedKeys}
		if key.Held {
			problem.Severity = Critical
			problem.add("; the job has failed for good, and waits for an operator")
		}
		if f.config.Tracking == nil {
			problem.Remedy = "remove the cause; the key goes on when the job has succeeded or died; with tracking, you can also retry or cancel the job at once"
			problem.briefRemedy = problem.Remedy
			problem.Page = page("processes")
			problem.Command = command("failures", "--process="+q.Process)
		}
		if q.Keys.BlockedKeys > 1 {
			problem.add(fmt.Sprintf(" (%s blocked too)", count(q.Keys.BlockedKeys-1, "other is", "others are")))
		}
		problems = append(problems, problem)
	}
	return problems, nil
}

// blockedKey returns the first key that is a problem.
func (q queue) blockedKey() (key core.BlockedKey, found bool) {
	blocked := orZero(q.Keys).Blocked
	i := slices.IndexFunc(blocked, isProblem)
	if i < 0 {
		return key, false
	}
	return blocked[i], true
}

// isProblem reports whether a key needs an operator, or has held up a job for a while.
func isProblem(k core.BlockedKey) bool {
	return k.Held || (k.Behind > 0 && seconds(k.Seconds) >= minKeyBlock)
}
