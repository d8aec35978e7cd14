package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// maxFailedWorkflows is how many of the newest failed workflows a check reads.
const maxFailedWorkflows = 200

// workflows returns nil without an error if the config has no state store, and so no workflows.
func (f *facts) workflows() (*workflow.Workflows, error) {
	if err := f.needState(); err != nil {
		return nil, err
	}
	workflows, err := f.deps.Workflows.Ready()
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return workflows, nil
}

func (f *facts) workflowStatus(ctx context.Context, id string) (_ model.Status, known bool) {
	workflows, _ := f.workflows() // The checks of workflows report the error.
	if workflows == nil {
		return model.Status{}, false
	}
	status, err := workflows.Read.Get(ctx, id)
	return status, err == nil
}

func stalledWorkflows(ctx context.Context, f *facts) (problems []Problem, _ error) {
	workflows, err := f.workflows()
	if workflows == nil {
		return nil, err
	}
	stalls, err := workflows.Read.Stalls(ctx)
	for _, stall := range stalls {
		var concerned []string
		if stall.Process != "" {
			concerned = []string{stall.Process}
		}
		problems = append(problems, Problem{
			Severity: Critical, Subject: stall.Process, Processes: concerned, Message: stall.Message, Remedy: stall.Fix(),
			Page: page("workflows", "state", "stalled"), Command: command("workflows", "ls", "--state=stalled"),
			explainedBy: []string{idOf("no_worker", stall.Process)},
		})
	}
	return problems, err
}

// failedGroup is the recently failed workflows of one name.
type failedGroup struct {
	name   string
	count  int64
	latest model.Status
}

func failedWorkflows(ctx context.Context, f *facts) (problems []Problem, _ error) {
	workflows, err := f.workflows()
	if workflows == nil {
		return nil, err
	}
	failed, err := workflows.Read.List(ctx, model.Query{State: model.Failed, Limit: maxFailedWorkflows})
	if err != nil {
		return nil, err
	}
	groups, recent := groupFailed(failed.Workflows)
	for _, group := range groups {
		subject := count(group.count, "workflow", "workflows")
		if recent == maxFailedWorkflows {
			subject = "at least " + subject
		}
		brief := fmt.Sprintf("%s failed within %s", subject, span(outcome.DeathWindow))
		if group.name != "" {
			subject += " named " + strconv.Quote(group.name)
		}
		cause, processes := f.explainWorkflow(ctx, workflows, group.latest)
		if len(processes) == 1 && len(f.config.Processes) > 0 && f.config.Process(processes[0]) == nil {
			continue // It belongs to another application that shares the store.
		}
		problems = append(problems, Problem{
			Severity: Warning, Subject: group.name, Processes: processes,
			Message: fmt.Sprintf("%s failed within %s, the latest %s", subject, span(outcome.DeathWindow), cause), brief: brief,
			Remedy:  "remove the cause, then retry or remove them",
			Page:    page("workflows", "state", string(model.Failed)),
			Command: showCommand("workflows", group.latest.ID),
		})
	}
	return problems, nil
}

// groupFailed takes names that differ only in a number or an id as one.
func groupFailed(all []model.Status) (groups []*failedGroup, recent int) {
	byName := map[string]*failedGroup{}
	for _, status := range all {
		if time.Since(status.FinishedAt) >= outcome.DeathWindow {
			continue
		}
		recent++
		name := errtext.Cause(status.Name)
		if byName[name] == nil {
			byName[name] = &failedGroup{name: name}
			groups = append(groups, byName[name])
		}
		group := byName[name]
		group.count++
		if status.FinishedAt.After(group.latest.FinishedAt) {
			group.latest = status
		}
	}
	return groups, recent
}

// explainWorkflow returns the cause of a failure, and the processes that it concerns. Without a
// failed job those are all, so that a token for some processes does not learn the workflow's name.
func (f *facts) explainWorkflow(ctx context.Context, workflows *workflow.Workflows, status model.Status) (cause string, processes []string) {
	if status.FailedStep != "" {
		found, err := workflows.Read.Steps(ctx, status.ID, model.StepQuery{Name: status.FailedStep})
		if err == nil && len(found.Steps) == 1 && !found.Steps[0].Signal {
			step := found.Steps[0]
			cause = cmp.Or(f.recordedCause(step.Process, "", step.JobID), errtext.Cause(step.Error), step.Reason)
			return fmt.Sprintf("in step %s of type %s: %s", strconv.Quote(step.Name), strconv.Quote(step.Type), cause), []string{step.Process}
		}
	}
	for _, process := range f.config.Processes {
		processes = append(processes, process.Name)
	}
	return "with: " + errtext.Cause(status.Error), processes
}
