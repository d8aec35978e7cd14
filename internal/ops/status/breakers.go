package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/breaker"
)

func readBreakers(ctx context.Context, f *facts) ([]breaker.Status, error) {
	if !slices.ContainsFunc(f.config.Processes, func(p *config.Process) bool { return p.CircuitBreaker.Enabled() }) {
		return nil, nil
	}
	if f.stateStore().down != nil {
		return nil, errStateDown
	}
	all, err := f.deps.Breakers.List(ctx, "")
	return slices.DeleteFunc(all, func(s breaker.Status) bool { return s.State != breaker.Open }), err
}

// hasOpenBreaker reports whether a breaker holds back any jobs of a process.
func (f *facts) hasOpenBreaker(process string) bool {
	open, _ := f.breakers()
	return slices.ContainsFunc(open, func(s breaker.Status) bool { return s.Process == process })
}

// openBreakers has one problem for each process, which describes its oldest open breaker.
func openBreakers(ctx context.Context, f *facts) (problems []Problem, _ error) {
	all, err := f.breakers()
	for len(all) > 0 {
		n := slices.IndexFunc(all, func(s breaker.Status) bool { return s.Process != all[0].Process })
		if n < 0 {
			n = len(all)
		}
		problem := breakerProblem(f, all[:n])
		if n == 1 {
			state, _ := f.trackedState(ctx, all[0].Process, all[0].JobID)
			if state != "" {
				problem.Command = showCommand("jobs", all[0].JobID)
			}
		}
		for _, q := range f.queues() {
			if q.Process != problem.Subject {
				continue
			}
			waiting := q.waitingFor(breaker.Reason)
			switch {
			case waiting.Jobs > 0:
				problem.add(fmt.Sprintf("; %s, the oldest for %s", count(waiting.Jobs, "job waits", "jobs wait"), span(seconds(waiting.OldestSeconds))))
			case q.isEmpty():
				// The queue is empty, so no work has stopped.
				problem.Severity = Warning
			}
		}
		problems = append(problems, problem)
		all = all[n:]
	}
	return problems, err
}

// breakerProblem describes the open breakers of one process. An outage comes before an operator's pause.
func breakerProblem(f *facts, open []breaker.Status) Problem {
	s := open[max(slices.IndexFunc(open, func(s breaker.Status) bool { return s.Cause != breaker.ByOperator }), 0)]
	problem := Problem{
		Severity: criticalIf(s.Cause == breaker.ByFailures), Subject: s.Process, Processes: []string{s.Process}, Since: s.Since,
		Remedy: "restore the service that these jobs call; they continue by themselves",
		Page:   page("processes"), Command: command("breakers", "ls", "--process="+s.Process),
	}
	problem.sizes = map[string]int64{"open breakers": int64(len(open))}
	name := "the circuit breaker of process " + s.Process
	if s.By != "" {
		name += " for " + strconv.Quote(s.Key)
	}
	problem.Message = fmt.Sprintf("%s has been open for %s", name, span(max(time.Since(s.Since), 0)))
	problem.brief = fmt.Sprintf("a circuit breaker of process %s has been open for %s", s.Process, span(max(time.Since(s.Since), 0)))
	if s.Cause == breaker.ByFailures {
		problem.Remedy = "remove the cause, in the handler or in the service that it calls; the jobs continue by themselves"
		problem.Incident = incidentOf(s.Key, f.breakerCause(s, s.Detail))
	}
	if s.Cause == breaker.ByOperator {
		problem.add(", by an operator")
		problem.Remedy = "close it when these jobs may run"
	}
	if s.Detail != "" {
		problem.Message += ": " + describeDetail(f, s)
	}
	if len(open) > 1 {
		problem.add(fmt.Sprintf(" (%s open too)", count(int64(len(open)-1), "other is", "others are")))
	}
	return problem
}

// describeDetail leaves out the values in a handler's error, which may come from a payload.
func describeDetail(f *facts, s breaker.Status) string {
	if s.Cause == breaker.ByOperator {
		return shorten(s.Detail)
	}
	// The detail of a pause starts with its end and its job.
	pause := fmt.Sprintf(" by job %q: ", s.JobID)
	until, text, isPause := strings.Cut(s.Detail, pause)
	if !isPause {
		return f.breakerCause(s, s.Detail)
	}
	return shorten(until+pause) + " " + errtext.Cause(text)
}

// breakerCause returns the cause of the error with which a job has opened a breaker.
func (f *facts) breakerCause(s breaker.Status, errText string) string {
	jobType := ""
	if s.By == "type" {
		jobType = s.Key
	}
	return cmp.Or(f.recordedCause(s.Process, jobType, s.JobID), errtext.Cause(errText))
}
