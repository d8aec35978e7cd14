package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// countLag is how long a broker's count of dead letters may lack the latest one.
	countLag = 30 * time.Second
	// retryLag is how long an untracked job may take to fail again, besides its time limit.
	retryLag = time.Minute
	// blip is for how long a few jobs may fail without a post.
	blip = time.Minute
)

// readOwnFailures leaves out the processes of other applications that share the store.
func readOwnFailures(f *facts) ([]*outcome.Failures, error) {
	all, err := f.reports()
	isForeign := func(record *outcome.Failures) bool { return !f.isOwn(record.Process) }
	return slices.DeleteFunc(slices.Clone(all.Types), isForeign), err
}

// typeKey identifies the problem of one job type.
func typeKey(process, jobType string) string { return process + ":" + jobType }

func deadJobs(ctx context.Context, f *facts) (problems []Problem, _ error) {
	all, err := f.failures()
	for _, failures := range all {
		record := failureRecord{failures, f}
		i := slices.IndexFunc(record.Dead, func(job outcome.Failure) bool { return f.isStillDead(ctx, record.Process, job) })
		if i >= 0 && !record.areDeadLettersOfOtherTypes(ctx) {
			problems = append(problems, record.deathProblem(record.Dead[i]))
		}
	}
	return problems, err
}

// failureRecord has the recent failures of one process and job type. Its methods explain them.
type failureRecord struct {
	*outcome.Failures
	facts *facts
}

func (record failureRecord) deathProblem(latest outcome.Failure) Problem {
	key := typeKey(record.Process, record.Type)
	rates, _ := record.facts.rates() // The check of failing jobs reports the error.
	problem := Problem{
		Severity: criticalIf(rates[key].isTotal()), Subject: record.Process, Processes: []string{record.Process}, Type: record.Type,
		Remedy:  "remove the cause, then replay or purge them",
		Page:    page("failures", "process", record.Process),
		Command: command("failures", "--process="+record.Process),
		key:     key, deadJobs: record.DeadJobs(), cause: latest.Cause, sizes: deathSizes(record.Failures), isTotal: rates[key].hasTotalShare(),
	}
	for _, minute := range record.Deaths {
		problem.Since = Earlier(problem.Since, cmp.Or(minute.Since, minute.Latest))
	}
	// The message names the cause that has begun last among those of many jobs, so that routine deaths cannot hide it.
	share := "the latest"
	causes := record.DeathsByCause()
	for _, deaths := range causes {
		if len(causes) > 1 && deaths.Jobs >= minFailures && deaths.Cause != "" {
			share = fmt.Sprint(deaths.Jobs, " of them")
			problem.cause = deaths.Cause
		}
	}
	problem.Incident = incidentOf(record.Type, problem.cause)
	problem.brief = fmt.Sprintf("%s of type %s died in process %s within %s",
		count(problem.deadJobs, "job", "jobs"), strconv.Quote(record.Type), record.Process, span(outcome.DeathWindow))
	problem.Message = fmt.Sprintf("%s, %s with: %s", problem.brief, share, problem.cause)
	problem.blame(record.culprits(rates[key]))
	if !keepsDeadLetters(record.facts.config, record.Process) {
		problem.Remedy = "remove the cause; these jobs are only in the log"
	} else if latest.JobID != "" && latest.Cause == problem.cause {
		problem.Command = showCommand("dlq", latest.JobID, "--process="+record.Process)
	}
	return problem
}

// deathSizes has the peak rate of each cause.
func deathSizes(record *outcome.Failures) map[string]int64 {
	type minute struct {
		cause string
		start int64
	}
	sizes := map[string]int64{}
	counts := map[minute]int64{}
	for _, deaths := range record.Deaths {
		m := minute{deaths.Cause, deaths.Latest.Unix() / 60}
		counts[m] += deaths.Jobs
		name := "deaths of " + incidentOf(record.Type, deaths.Cause)
		sizes[name] = max(sizes[name], counts[m])
	}
	// A new cause is news once it has many deaths, however slowly they come. This size cannot grow tenfold otherwise.
	for _, deaths := range record.DeathsByCause() {
		sizes["presence of "+incidentOf(record.Type, deaths.Cause)] = min(deaths.Jobs+1, minFailures)
	}
	return sizes
}

func keepsDeadLetters(cfg *config.Config, name string) bool {
	process := cfg.Process(name)
	return process == nil || process.DeadLetter.Driver != supervision.DeadLogOnly
}

// isStillDead is false once an operator has dealt with a dead job. It is true if that is unknown.
func (f *facts) isStillDead(ctx context.Context, process string, job outcome.Failure) bool {
	if job.Workflow != "" {
		status, known := f.workflowStatus(ctx, job.Workflow)
		if known { // A workflow that has ended is a problem of its own, or has been retried.
			return status.State == model.Running && status.Error != ""
		}
	}
	state, _ := f.trackedState(ctx, process, job.JobID)
	if state == tracking.StateComplete || state == tracking.StateDiscarded {
		return false
	}
	if time.Since(job.At) < countLag || !keepsDeadLetters(f.config, process) {
		return true
	}
	q := f.queueOf(process)
	return q.Dead == nil || *q.Dead > 0
}

// areDeadLettersOfOtherTypes reports whether the dead jobs of a type have been removed, while their process still has
// others. A missing record alone proves nothing, so the records must account for every dead letter.
func (record failureRecord) areDeadLettersOfOtherTypes(ctx context.Context) bool {
	latest := record.Dead[0]
	_, gone := record.facts.trackedState(ctx, record.Process, latest.JobID)
	letters := record.facts.queueOf(record.Process).Dead
	if !gone || letters == nil || time.Since(latest.At) < countLag || !keepsDeadLetters(record.facts.config, record.Process) {
		return false
	}
	tracker := record.facts.deps.Tracker
	own, err := tracker.Queries.Counts(ctx, record.Process, record.Type)
	if err != nil || own[tracking.StateDead] > 0 {
		return false
	}
	all, err := tracker.Queries.Counts(ctx, record.Process, "")
	return err == nil && all[tracking.StateDead] >= *letters
}

// trackedState returns "" if tracking does not tell the state of a job. gone is true if it has no such job.
func (f *facts) trackedState(ctx context.Context, process, id string) (state tracking.State, gone bool) {
	tracker := f.deps.Tracker
	if tracker == nil || id == "" || f.trackingStore().down != nil {
		return "", false
	}
	job, err := tracker.In(process).Queries.Get(ctx, id)
	if err != nil || job.Process != process {
		return "", errors.Is(err, tracking.ErrNotFound)
	}
	return job.State, false
}

// showCommand returns the command that prints a job or a dead letter with its whole error.
func showCommand(group, id string, flags ...string) string {
	return idCommand(group, "show", id, flags...)
}

func idCommand(group, action, id string, flags ...string) string {
	args := append([]string{group, action}, flags...)
	if strings.HasPrefix(id, "-") {
		args = append(args, "--")
	}
	return command(append(args, id)...)
}

func failingJobs(ctx context.Context, f *facts) (problems []Problem, _ error) {
	all, err := f.failures()
	rates, ratesErr := f.rates()
	jobsByIncident := map[string]int64{}
	for _, failures := range all {
		record := failureRecord{failures, f}
		rate := rates[typeKey(record.Process, record.Type)]
		message, example, jobs := record.describeFailing(ctx, rate)
		if message == "" {
			continue
		}
		problem := Problem{
			Severity: criticalIf(rate.isTotal() && rate.isHigh()), Subject: record.Process, Processes: []string{record.Process},
			Type: record.Type, Incident: incidentOf(record.Type, example.Cause),
			Message: message + ": " + example.Cause, brief: message,
			Remedy:  "remove the cause; these jobs then succeed at their next attempt",
			Page:    page("processes"),
			Command: command("history", "--process="+record.Process, "--type="+record.Type),
			key:     typeKey(record.Process, record.Type),
			hidden:  record.explainsFailures(example.Cause), isTotal: rate.hasTotalShare(), patience: patienceFor(example, rate),
		}
		jobsByIncident[problem.Incident] += jobs
		if rate.isHigh() { // A size that appears is news, so a job that fails as a routine cannot delay that post.
			problem.sizes = map[string]int64{"failing jobs": max(jobsBehind(rate.peakRetried, record.Failures), minFailures)}
		}
		problem.blame(record.culprits(rate))
		key, _ := f.queueOf(record.Process).blockedKey()
		if key.Held {
			problem.Remedy = "remove the cause, then retry the jobs that hold their keys"
		}
		state, _ := f.trackedState(ctx, record.Process, example.JobID)
		if state != "" {
			problem.Page = page("failures", "process", record.Process)
			problem.Command = showCommand("jobs", example.JobID)
		}
		problems = append(problems, problem)
	}
	for i, p := range problems {
		if jobsByIncident[p.Incident] >= minFailures {
			problems[i].patience = 0
		}
	}
	return problems, cmp.Or(err, ratesErr)
}

// patienceFor has a few failing jobs posted only if one still fails when they have been listed for a minute. It is 0
// if long runs or delays show that the failures take longer than that.
func patienceFor(latest outcome.Failure, rate failureRate) time.Duration {
	runsLong := latest.Attempt < outcome.ManyAttempts && rate.retried < minFailures
	waitsLong := latest.RetryAt.Sub(latest.At) > blip*3/2
	if runsLong || waitsLong {
		return 0
	}
	return blip + time.Since(latest.At)
}

// jobsBehind estimates how many jobs of a type have caused a number of retries.
func jobsBehind(retries int64, record *outcome.Failures) int64 {
	attempts := 1
	for _, job := range slices.Concat(record.Retried, record.Repeated) {
		attempts = max(attempts, job.Attempt)
	}
	return max(retries/int64(attempts), 1)
}

// describeFailing returns no message if the retries of a type are harmless. jobs estimates how many are failing.
func (record failureRecord) describeFailing(ctx context.Context, rate failureRate) (message string, example outcome.Failure, jobs int64) {
	subject := fmt.Sprintf("type %s in process %s", strconv.Quote(record.Type), record.Process)
	failsOnOneHost := rate.retried >= minFailures && len(record.culprits(rate)) > 0
	if (rate.isHigh() || failsOnOneHost) && len(record.Retried) > 0 && !record.hasRecovered(ctx) {
		message = fmt.Sprintf("jobs of %s are failing, in %d of the last %d attempts", subject, rate.failed, rate.attempts)
		return message, record.Retried[0], jobsBehind(rate.retried, record.Failures)
	}
	for _, job := range record.Repeated {
		// Where retries are routine, some jobs fail a few times by chance.
		mayBeChance := job.Attempt < outcome.ManyAttempts && rate.retried >= minFailures && rate.completed > 0
		if !mayBeChance && record.facts.isStillFailing(ctx, record.Process, job) {
			return fmt.Sprintf("a job of %s keeps failing, %d times so far", subject, job.Attempt), job, 1
		}
	}
	message, example = record.describeStreaks(ctx, rate, subject)
	return message, example, outcome.StreakJobs
}

// hasRecovered reports whether a type has not failed for a minute, and the job that failed last has succeeded.
func (record failureRecord) hasRecovered(ctx context.Context) bool {
	latest := record.Retried[0]
	if time.Since(latest.At) < time.Minute {
		return false
	}
	state, _ := record.facts.trackedState(ctx, record.Process, latest.JobID)
	return state == tracking.StateComplete
}

// recordedCause returns the cause of a job's failure, or else that of the latest one of its type. Unlike
// a cause that is derived from the error alone, it has no text of the payload. It is "" if there is none.
func (f *facts) recordedCause(process, jobType, jobID string) (cause string) {
	all, _ := f.failures() // The checks of failures report the error.
	for _, record := range all {
		if record.Process != process {
			continue
		}
		for _, job := range slices.Concat(record.Dead, record.Retried, record.Repeated) {
			if job.JobID == jobID && jobID != "" {
				return job.Cause
			}
			if record.Type == jobType && cause == "" {
				cause = job.Cause
			}
		}
	}
	return cause
}

// incidentOfJob returns the incident of a job's failure, or "" if that is not among the recent ones.
func (f *facts) incidentOfJob(process, jobID string) string {
	all, _ := f.failures() // The checks of failures report the error.
	for _, record := range all {
		for _, job := range slices.Concat(record.Retried, record.Repeated) {
			if record.Process == process && job.JobID == jobID {
				return incidentOf(record.Type, job.Cause)
			}
		}
	}
	return ""
}

// isStillFailing asks tracking. Without it, a job counts until its retry would have failed again.
func (f *facts) isStillFailing(ctx context.Context, name string, job outcome.Failure) bool {
	state, gone := f.trackedState(ctx, name, job.JobID)
	if gone || state == tracking.StateComplete || state == tracking.StateDiscarded || state == tracking.StateDead {
		return false
	}
	if state != "" {
		return true
	}
	patience := retryLag
	if process := f.config.Process(name); process != nil {
		patience += max(process.HandlerTimeout, 0)
	}
	return time.Since(job.RetryAt) < patience
}

// explainsFailures reports whether another problem has the same cause as the retries of a type.
func (record failureRecord) explainsFailures(cause string) bool {
	key := typeKey(record.Process, record.Type)
	dead, _ := record.facts.deadJobs()
	if slices.ContainsFunc(dead, func(p Problem) bool { return p.key == key && p.cause == cause }) {
		return true
	}
	blocks, _ := record.facts.blocks()
	if slices.ContainsFunc(blocks, func(b block) bool { return b.process == record.Process && b.jobType == record.Type }) {
		return true
	}
	breakers, _ := record.facts.breakers()
	for _, b := range breakers {
		isOfType := b.Cause == breaker.ByFailures && b.By == "type" && b.Key == record.Type
		if b.Process == record.Process && (isOfType || record.facts.breakerCause(b, b.Detail) == cause) {
			return true
		}
	}
	return false
}
