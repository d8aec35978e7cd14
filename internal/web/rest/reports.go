package rest

import (
	"context"
	"encoding/json"

	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

type progressReport struct {
	Done  int64           `json:"done" minimum:"0"`
	Total int64           `json:"total" minimum:"0"`
	Data  json.RawMessage `json:"data,omitempty"`
}

type logReport struct {
	Text string `json:"text"`
}

type resultReport struct {
	Result json.RawMessage `json:"result"`
}

// addReports adds the routes through which an HTTP handler reports on its job.
func addReports(a *API) {
	changeJob(a, operation("PUT /jobs/{id}/progress", "set-job-progress", "Report an unfinished job's progress"),
		func(ctx context.Context, jobs *manage.Jobs, in *jobInput[progressReport]) error {
			return jobs.Actions.SetProgress(ctx, in.ID, in.Body.Done, in.Body.Total, in.Body.Data)
		})
	changeJob(a, operation("POST /jobs/{id}/logs", "add-job-log", "Append a line to an unfinished job's log"),
		func(ctx context.Context, jobs *manage.Jobs, in *jobInput[logReport]) error {
			return jobs.Actions.AddLog(ctx, in.ID, in.Body.Text)
		})
	handleChange(a, operation("PUT /jobs/{id}/result", "set-job-result", "Store an unfinished job's result"), a.setResult)
}

// setResult stores the result in the job's record and, for a step, in its workflow.
func (a *API) setResult(ctx context.Context, in *jobInput[resultReport]) error {
	workflows, err := a.service.Workflows.Ready()
	isStep := err == nil && workflow.IsStepID(in.ID)
	if isStep {
		if err := workflows.SetResult(ctx, in.ID, in.Body.Result); err != nil {
			return err
		}
	}
	jobs, err := manage.JobsOf(a.service.ForManage())
	if err == nil {
		err = scoped(jobs, in).Actions.SetResult(ctx, in.ID, in.Body.Result)
	}
	if isStep {
		return nil // the record is a copy: tracking may be off, and has a lower size limit
	}
	return err
}
