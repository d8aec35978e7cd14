package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/outcome"
)

// minExpiries applies to a type of which no job succeeds.
const minExpiries = 3

// undoneWork finds the job types whose work is not done although no attempt fails. failingJobs reports the errors.
func undoneWork(ctx context.Context, f *facts) (problems []Problem, _ error) {
	all, _ := f.failures()
	rates, _ := f.rates()
	for _, record := range all {
		expired := record.Total().Expired
		completed := rates[typeKey(record.Process, record.Type)].completed
		share := float64(expired) / float64(max(expired+completed, 1))
		isCommon := expired >= minFailures && share >= minFailedShare
		if isCommon || (expired >= minExpiries && completed == 0) {
			problem := expiryProblem(record, expired, completed)
			problem.Severity = criticalIf(isCommon && share >= totalFailedShare)
			problem.isTotal = share >= totalFailedShare
			f.queueOf(record.Process).explainBottleneck(ctx, &problem, 0)
			problems = append(problems, problem)
		}
		if len(record.Stalls) > 0 {
			oldest := slices.MinFunc(record.Stalls, func(a, b outcome.Stall) int { return a.Since.Compare(b.Since) })
			problems = append(problems, stallProblem(record.Process, record.Type, oldest, "has saved the same checkpoint"))
		}
	}
	for _, problem := range endlessJobs(ctx, f) {
		if !slices.ContainsFunc(problems, func(p Problem) bool { return p.key == problem.key }) {
			problems = append(problems, problem)
		}
	}
	return problems, nil
}

func expiryProblem(record *outcome.Failures, expired, completed int64) Problem {
	problem := Problem{
		Subject: record.Process, Processes: []string{record.Process}, Type: record.Type, Incident: "expired:" + record.Process,
		Message: fmt.Sprintf("%d jobs of type %q in process %s have passed their deadline within %s, and %d succeeded",
			expired, record.Type, record.Process, span(outcome.RetryWindow), completed),
		Remedy: "give this type a process of its own, a higher priority or a later deadline, or add hosts",
		Page:   page("history", "process", record.Process), Command: command("history", "--process="+record.Process, "--type="+record.Type),
		key: typeKey(record.Process, record.Type) + ":expired",
	}
	problem.brief = problem.Message
	problem.sizes = map[string]int64{"expired jobs": peakOf(minutesOf(record.Tallies), func(m history.Figures) int64 { return m.Discarded })}
	for _, t := range record.Tallies {
		if t.Expired > 0 {
			problem.Since = Earlier(problem.Since, cmp.Or(t.ExpiredSince, t.Latest))
		}
	}
	return problem
}

func stallProblem(process, jobType string, stall outcome.Stall, symptom string) Problem {
	statement := fmt.Sprintf("of type %q in process %s %s for %s, on %s",
		jobType, process, symptom, span(stall.At.Sub(stall.Since)), hostNames([]outcome.Host{stall.Host}))
	return Problem{
		Severity: Warning, Subject: process, Processes: []string{process}, Type: jobType, Since: stall.Since,
		Message: fmt.Sprintf("job %q %s", stall.JobID, statement), brief: "a job " + statement,
		Remedy: "find what the job waits for or repeats, or cancel it; if such pauses are normal, raise backlog_warning",
		Page:   page("hosts", "q", stall.Host.Name), Command: command("hosts"),
		key: typeKey(process, jobType) + ":stalled",
	}
}

// endlessJobs finds the jobs that hang beside free slots, and that no time limit will end.
func endlessJobs(ctx context.Context, f *facts) (problems []Problem) {
	overview, _ := f.hosts()
	for _, h := range overview.Hosts {
		for _, job := range h.Longest {
			process := f.config.Process(job.Process)
			if h.Health == fleet.HealthLost || process == nil || process.HandlerTimeout >= 0 || process.BacklogWarning == 0 {
				continue
			}
			if hangs, isCertain := judgeRun(ctx, f.deps.History, process, job); hangs && isCertain {
				stall := outcome.Stall{Host: hostOf(h), JobID: job.ID, Since: ago(withoutProgress(job)), At: time.Now()}
				problem := stallProblem(job.Process, job.Type, stall, "has made no progress")
				problem.explainedBy = []string{idOf("slots_busy", job.Process)}
				problems = append(problems, problem)
			}
		}
	}
	return problems
}
