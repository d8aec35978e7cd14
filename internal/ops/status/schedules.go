package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

type unhealthySchedules struct {
	all       []schedule.Status
	truncated bool
}

func readSchedules(ctx context.Context, f *facts) (found unhealthySchedules, err error) {
	if err := f.needState(); err != nil {
		return found, err
	}
	found.all, found.truncated, err = f.deps.Schedules.Unhealthy(ctx)
	return found, err
}

// scheduleProblems returns one problem for each process with schedules in a state. explain
// describes the first of them.
func scheduleProblems(f *facts, state schedule.State, explain func(schedule.Status) Problem) (problems []Problem, _ error) {
	unhealthy, err := f.schedules()
	var order []string
	byProcess := map[string][]schedule.Status{}
	for _, status := range unhealthy.all {
		if status.State != state {
			continue
		}
		if !slices.Contains(order, status.Process) {
			order = append(order, status.Process)
		}
		byProcess[status.Process] = append(byProcess[status.Process], status)
	}
	for _, process := range order {
		first, others := byProcess[process][0], int64(len(byProcess[process])-1)
		problem := explain(first)
		problem.Subject = first.Name
		problem.Page = page("schedules", "q", first.Name)
		problem.Processes = []string{process}
		problem.key = process
		problem.brief = fmt.Sprintf("%s %s in process %s", count(others+1, "schedule is", "schedules are"), state, process)
		// A schedule that fails for another reason must not be hidden with the first.
		if state == schedule.StateFailing && slices.ContainsFunc(byProcess[process], func(s schedule.Status) bool { return s.Error == "" }) {
			problem.explainedBy = nil
		}
		if others > 0 {
			problem.Message = fmt.Sprintf("%d schedules of process %s are %s; for example, %s", others+1, process, state, problem.Message)
			problem.Subject = process
			problem.Page = page("schedules", "process", process)
			problem.Command = command("schedules", "ls", "--process="+process)
		}
		problems = append(problems, problem)
	}
	if err == nil && unhealthy.truncated {
		err = errors.New("too many schedules are overdue or failing to read them all")
	}
	return problems, err
}

func overdueSchedules(_ context.Context, f *facts) ([]Problem, error) {
	return scheduleProblems(f, schedule.StateOverdue, func(status schedule.Status) Problem {
		problem := Problem{
			Severity: Critical, Message: fmt.Sprintf("schedule %s is overdue by %s", status.Name, span(time.Since(status.NextRun))),
			Remedy: "start a host that has it in its config", Command: command("schedules", "show", status.Name),
		}
		problem.explainedBy = []string{idOf("store_full", "state")}
		if status.Source == schedule.SourceRuntime {
			problem.Remedy = "start a host with process " + status.Process + ", or after a rename run: " + command("reassign", "--from="+status.Process, "--to=NEW_NAME")
		}
		return problem
	})
}

func failingSchedules(_ context.Context, f *facts) ([]Problem, error) {
	return scheduleProblems(f, schedule.StateFailing, func(status schedule.Status) Problem {
		if status.Error != "" {
			return Problem{
				Severity: Critical, Message: fmt.Sprintf("schedule %s cannot publish its jobs: %s", status.Name, shorten(status.Error)),
				Remedy: "remove the cause; a host then publishes the due ticks", Command: command("schedules", "show", status.Name),
				explainedBy: brokerProblems(f.config, status.Process),
			}
		}
		return Problem{
			Severity: Warning, Message: fmt.Sprintf("the latest job of schedule %s has died: %s", status.Name, errtext.Cause(status.LastJobError)),
			Remedy: "remove the cause, then run the schedule or replay its job", Command: command("schedules", "run", status.Name),
		}
	})
}

// dropWindow is how long dropped ticks are a problem. The schedule itself shows them for longer.
const dropWindow = time.Hour

// droppedTicks has one problem for each process, which describes the schedule that dropped ticks last.
func droppedTicks(ctx context.Context, f *facts) (problems []Problem, _ error) {
	if err := f.needState(); err != nil {
		return nil, err
	}
	drops, _, err := f.deps.Schedules.RecentDrops(ctx)
	listed := map[string]bool{}
	for _, drop := range drops {
		if listed[drop.Process] || time.Since(drop.NotedAt) >= dropWindow {
			continue
		}
		listed[drop.Process] = true
		ticks := count(drop.Ticks, "tick", "ticks")
		if drop.AtLeast {
			ticks = "at least " + ticks
		}
		problems = append(problems, Problem{
			Severity: Warning, Subject: drop.Schedule, Processes: []string{drop.Process},
			Message: fmt.Sprintf("schedule %s has dropped %s, the last one %s ago: %s", drop.Schedule, ticks, span(time.Since(drop.Last)), shorten(drop.Cause)),
			brief:   fmt.Sprintf("a schedule of process %s has dropped %s", drop.Process, ticks),
			Remedy:  "run the schedule if that work is still needed; with missed: all, late ticks are published",
			Page:    page("schedules", "q", drop.Schedule),
			Command: command("schedules", "show", drop.Schedule),
			key:     drop.Process,
		})
	}
	return problems, err
}
