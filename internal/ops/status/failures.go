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

	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// A failure rate is high if at least this many attempts, and this share of all, have led to a retry.
	minFailures    = 10
	minFailedShare = 0.2

	// countLag is how long a broker's count of dead letters may lack the latest one.
	countLag = 30 * time.Second
	// retryLag is how long an untracked job may take to fail again, besides its time limit.
	retryLag = time.Minute
)

// readFailures leaves out the processes of other applications that share the store.
func readFailures(ctx context.Context, f *facts) ([]*outcome.Failures, error) {
	if f.stateStore().down != nil {
		return nil, errStateDown
	}
	all, err := outcome.Read(ctx, f.service)
	isForeign := func(record *outcome.Failures) bool {
		return len(f.config.Processes) > 0 && f.config.Process(record.Process) == nil
	}
	return slices.DeleteFunc(all, isForeign), err
}

// typeKey identifies the problem of one job type.
func typeKey(process, jobType string) string { return process + ":" + jobType }

func deadJobs(ctx context.Context, f *facts) (problems []Problem, _ error) {
	all, err := f.failures()
	for _, record := range all {
		i := slices.IndexFunc(record.Dead, func(job outcome.Failure) bool { return f.isStillDead(ctx, record.Process, job) })
		if i < 0 {
			continue
		}
		latest := record.Dead[i]
		problem := Problem{
			Severity: Warning, Subject: record.Process, Processes: []string{record.Process},
			Message: fmt.Sprintf("%s of type %s died in process %s within %s, the latest with: %s",
				count(record.DeadJobs(), "job", "jobs"), strconv.Quote(record.Type), record.Process, span(outcome.DeathWindow), latest.Cause),
			Remedy:  "remove the cause, then replay or purge them",
			Page:    page("failures", "process", record.Process),
			Command: command("failures", "--process="+record.Process),
			key:     typeKey(record.Process, record.Type),
			cause:   latest.Cause,
		}
		if !f.keepsDeadLetters(record.Process) {
			problem.Remedy = "remove the cause; these jobs are only in the log"
		} else if latest.JobID != "" {
			problem.Command = showCommand("dlq", latest.JobID, "--process="+record.Process)
		}
		problems = append(problems, problem)
	}
	return problems, err
}

func (f *facts) keepsDeadLetters(name string) bool {
	process := f.config.Process(name)
	return process == nil || process.DeadLetter.Driver != processes.DeadLogOnly
}

// isStillDead is false once an operator has dealt with a dead job. It is true if that is unknown.
func (f *facts) isStillDead(ctx context.Context, process string, job outcome.Failure) bool {
	if job.Workflow != "" {
		status, known := f.workflowStatus(ctx, job.Workflow)
		if known { // A workflow that has ended is a problem of its own, or has been retried.
			return status.State == workflow.Running && status.Error != ""
		}
	}
	state, _ := f.trackedState(ctx, process, job.JobID)
	if state == tracking.StateComplete || state == tracking.StateDiscarded {
		return false
	}
	if time.Since(job.At) < countLag || !f.keepsDeadLetters(process) {
		return true
	}
	q := f.queueOf(process)
	return q.Dead == nil || *q.Dead > 0
}

// trackedState returns "" if tracking does not tell the state of a job. gone is true if it has no such job.
func (f *facts) trackedState(ctx context.Context, process, id string) (state tracking.State, gone bool) {
	tracker, tracked := host.Lookup[*tracking.Tracker](f.service)
	if !tracked || id == "" || f.trackingStore().down != nil {
		return "", false
	}
	job, err := tracker.Get(ctx, id)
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
	rates := map[string]failureRates{}
	for _, record := range all {
		if len(record.Retried) > 0 && rates[record.Process] == nil {
			found, readErr := readFailureRates(ctx, f.service, record.Process)
			err = cmp.Or(err, readErr)
			rates[record.Process] = found
		}
		message, example := f.describeFailing(ctx, record, rates[record.Process][record.Type])
		if message == "" {
			continue
		}
		problem := Problem{
			Severity: Warning, Subject: record.Process, Processes: []string{record.Process},
			Message: message + ": " + example.Cause,
			Remedy:  "remove the cause before these jobs run out of attempts",
			Page:    page("processes"),
			Command: command("history", "--process="+record.Process, "--type="+record.Type),
			key:     typeKey(record.Process, record.Type),
			hidden:  f.explainsFailures(record, example.Cause),
		}
		state, _ := f.trackedState(ctx, record.Process, example.JobID)
		if state != "" {
			problem.Page = page("failures", "process", record.Process)
			problem.Command = showCommand("jobs", example.JobID)
		}
		problems = append(problems, problem)
	}
	return problems, err
}

// describeFailing returns no message if the retries of a type are harmless.
func (f *facts) describeFailing(ctx context.Context, record *outcome.Failures, rate string) (message string, example outcome.Failure) {
	subject := fmt.Sprintf("type %s in process %s", strconv.Quote(record.Type), record.Process)
	if rate != "" && len(record.Retried) > 0 && !f.hasRecovered(ctx, record) {
		return fmt.Sprintf("jobs of %s are failing, in %s", subject, rate), record.Retried[0]
	}
	for _, job := range record.Repeated {
		if f.isStillFailing(ctx, record.Process, job) {
			return fmt.Sprintf("a job of %s keeps failing, %d times so far", subject, job.Attempt), job
		}
	}
	return "", outcome.Failure{}
}

// hasRecovered reports whether a type has not failed for a minute, and the job that failed last has succeeded.
func (f *facts) hasRecovered(ctx context.Context, record *outcome.Failures) bool {
	latest := record.Retried[0]
	if time.Since(latest.At) < time.Minute {
		return false
	}
	state, _ := f.trackedState(ctx, record.Process, latest.JobID)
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
func (f *facts) explainsFailures(record *outcome.Failures, cause string) bool {
	key := typeKey(record.Process, record.Type)
	dead, _ := f.deadJobs()
	if slices.ContainsFunc(dead, func(p Problem) bool { return p.key == key && p.cause == cause }) {
		return true
	}
	blocks, _ := f.blocks()
	if slices.ContainsFunc(blocks, func(b block) bool { return b.process == record.Process && b.jobType == record.Type }) {
		return true
	}
	breakers, _ := f.breakers()
	for _, b := range breakers {
		isOfType := b.Cause == breaker.ByFailures && b.By == "type" && b.Key == record.Type
		if b.Process == record.Process && (isOfType || f.breakerCause(b, b.Detail) == cause) {
			return true
		}
	}
	return false
}

// failureRates describes the high failure rates of one process, by job type.
type failureRates map[string]string

// readFailureRates looks at a short period to notice a failure soon, and at a long one for a quiet queue.
// Dead jobs are left out, because they are a problem of their own.
func readFailureRates(ctx context.Context, s *host.Service, process string) (failureRates, error) {
	rates := failureRates{}
	for _, period := range []time.Duration{time.Minute, outcome.RetryWindow} {
		types, err := history.Recent(ctx, s, process, period)
		if err != nil {
			return rates, err
		}
		for jobType, figures := range types {
			retried := figures.Failed - figures.Dead
			attempts := figures.Completed + figures.Discarded + figures.Failed
			isHigh := retried >= minFailures && float64(retried) >= minFailedShare*float64(attempts)
			if isHigh && rates[jobType] == "" {
				rates[jobType] = fmt.Sprintf("%d of the last %d attempts", figures.Failed, attempts)
			}
		}
	}
	return rates, nil
}
