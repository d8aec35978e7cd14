package status

import (
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/outcome"
)

// unhandledJobs finds the job types that have waited for a handler for longer than backlog_warning. One job is enough.
func unhandledJobs(ctx context.Context, f *facts) (problems []Problem, _ error) {
	all, err := f.failures()
	for _, record := range all {
		process := f.config.Process(record.Process)
		if process == nil || process.BacklogWarning == 0 {
			continue
		}
		i := slices.IndexFunc(record.Unhandled, func(job outcome.Failure) bool {
			return job.Waited() > process.BacklogWarning && f.isStillFailing(ctx, record.Process, job)
		})
		if i < 0 {
			continue
		}
		job := record.Unhandled[i]
		problem := Problem{
			Severity: Warning, Subject: record.Process, Processes: []string{record.Process}, Type: record.Type, Since: job.Since,
			Message: fmt.Sprintf("a job of type %q in process %s has waited %s for a handler that fits it", record.Type, record.Process, span(job.Waited())),
			Remedy:  "deploy that handler to every host of the process. The waiting jobs are delayed, so jobs retry runs them at once by their ids, or with --state=delayed; if the type is gone, cancel them",
			Page:    page("processes"),
			Command: command("stats", "--process="+record.Process),
			key:     typeKey(record.Process, record.Type) + ":unhandled",
		}
		problem.brief = problem.Message
		if f.config.Tracking != nil {
			problem.Command = command("jobs", "ls", "--process="+record.Process, "--type="+record.Type)
		}
		problems = append(problems, problem)
	}
	return problems, err
}
