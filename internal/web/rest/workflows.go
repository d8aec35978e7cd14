package rest

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
)

// WorkflowPath is a workflow id in a route.
type WorkflowPath struct {
	ID string `path:"id"`
}

type listWorkflowsInput struct {
	State    model.State `query:"state" enum:"running,succeeded,failed,cancelled"`
	Stalled  bool        `query:"stalled" doc:"Only the running workflows that no host can continue."`
	Awaiting bool        `query:"awaiting" doc:"Only the running workflows with a step that waits for its signal."`
	Text     string      `query:"q" doc:"Text in the id or name, in any case. A page can be empty and still have a next."`
	Where    []string    `query:"where,explode" doc:"Exact conditions such as payload.orderId=4711. One step must meet them all."`
	Limit    int         `query:"limit" default:"50" minimum:"1" maximum:"1000"`
	Cursor   string      `query:"cursor" doc:"next of the previous page."`
}

type listStepsInput struct {
	WorkflowPath
	JobScope
	Name     string          `query:"name" doc:"Only this step. An unknown name is an error."`
	NeededBy string          `query:"needed_by" doc:"Only the steps that this one needs, and those that they added."`
	State    model.StepState `query:"state" enum:"waiting,awaiting,queued,running,succeeded,failed,skipped,cancelled"`
	Results  bool            `query:"results" doc:"Include the results. A page with large results is shorter."`
	Limit    int             `query:"limit" default:"100" minimum:"1" maximum:"1000"`
	Cursor   string          `query:"cursor" doc:"next of the previous page."`
}

type waitWorkflowInput struct {
	WorkflowPath
	TimeoutMS int `query:"timeout_ms" default:"15000" minimum:"1" maximum:"15000"`
}

type cancelWorkflowInput struct {
	WorkflowPath
	Body *workflowCancellation
}

type retryWorkflowInput struct {
	WorkflowPath
	Body *workflow.RetryOptions
}

type workflowCancellation struct {
	Force bool `json:"force,omitempty" doc:"Also cancel the always and failed steps, and do not wait for running handlers."`
}

func addWorkflows(a *API) {
	handlers := &workflowHandlers{a.service, a.confiner}
	addWorkflowDefinitions(a, handlers)
	addWorkflowSignals(a)
	onWorkflows(a, operation("GET /workflows", "list-workflows", "List workflows, newest first"), listWorkflows)
	onWorkflows(a, operation("GET /workflows/{id}", "get-workflow", "Get a workflow"),
		func(ctx context.Context, w *workflow.Workflows, in *WorkflowPath) (model.Status, error) {
			return w.Read.Get(ctx, in.ID)
		})
	wait := operation("GET /workflows/{id}/wait", "wait-for-workflow", "Get a workflow once it has ended or the timeout has passed")
	wait.Middlewares = append(wait.Middlewares, a.trackWait)
	onWorkflows(a, wait, func(ctx context.Context, w *workflow.Workflows, in *waitWorkflowInput) (model.Status, error) {
		status, err := waitForWorkflow(ctx, w, in)
		if err != nil {
			return status, err
		}
		return status, a.confiner.checkWorkflow(ctx, in.ID) // steps may have been added meanwhile
	})
	onWorkflows(a, a.jobLists.limit(operation("GET /workflows/{id}/steps", "list-workflow-steps", "List a workflow's steps")), listSteps)
	onWorkflows(a, a.jobLists.limit(operation("GET /workflows/{id}/graph", "get-workflow-graph", "Get a workflow's graph, with like steps folded")),
		func(ctx context.Context, w *workflow.Workflows, in *WorkflowPath) (model.Graph, error) {
			graph, err := w.Read.Graph(ctx, in.ID)
			graph.Nodes = list(graph.Nodes)
			graph.Edges = list(graph.Edges)
			return graph, err
		})
	onWorkflows(a, untimed(operation("POST /workflows/{id}/cancel", "cancel-workflow", "Cancel a running workflow")),
		func(ctx context.Context, w *workflow.Workflows, in *cancelWorkflowInput) (model.Status, error) {
			if err := w.Cancel(ctx, in.ID, in.Body != nil && in.Body.Force); err != nil {
				return model.Status{}, err
			}
			return w.Read.Get(ctx, in.ID)
		})
	onWorkflows(a, untimed(operation("POST /workflows/{id}/retry", "retry-workflow", "Run a workflow's failed, cancelled and stalled steps again")), retryWorkflow)
	onWorkflows(a, untimed(operation("DELETE /workflows/{id}", "delete-workflow", "Delete a workflow that has ended, and get its last status")), handlers.deleteWorkflow)
}

// onWorkflows registers an operation that needs a state store and answers with JSON.
func onWorkflows[In, Out any](a *API, op huma.Operation, fn func(context.Context, *workflow.Workflows, *In) (Out, error)) {
	handle(a, op, func(ctx context.Context, in *In) (out Out, err error) {
		workflows, err := a.service.Workflows.Ready()
		if err != nil {
			return out, err
		}
		return fn(ctx, workflows, in)
	})
}

func listWorkflows(ctx context.Context, w *workflow.Workflows, in *listWorkflowsInput) (model.Page, error) {
	where, err := joinWhere(in.Where)
	if err != nil {
		return model.Page{}, err
	}
	found, err := w.Read.List(ctx, model.Query{State: in.State, Stalled: in.Stalled, Awaiting: in.Awaiting, Text: in.Text, Where: where, Limit: in.Limit, Cursor: in.Cursor})
	found.Workflows = list(found.Workflows)
	return found, err
}

func retryWorkflow(ctx context.Context, w *workflow.Workflows, in *retryWorkflowInput) (model.Status, error) {
	opts := *cmp.Or(in.Body, &workflow.RetryOptions{})
	if err := w.RetryWith(ctx, in.ID, opts); err != nil {
		return model.Status{}, err
	}
	return w.Read.Get(ctx, in.ID)
}

type workflowHandlers struct {
	service  *wiring.Service
	confiner *confiner
}

func (h *workflowHandlers) deleteWorkflow(ctx context.Context, w *workflow.Workflows, in *WorkflowPath) (model.Status, error) {
	status, err := w.Read.Get(ctx, in.ID)
	if err != nil {
		return status, err
	}
	_, err = manage.EraseWith(ctx, h.service.ForManage(), "", false, func(e *host.Erasure) error { return w.EraseOne(ctx, e, in.ID) })
	return status, err
}

func listSteps(ctx context.Context, w *workflow.Workflows, in *listStepsInput) (model.StepPage, error) {
	found, err := w.Read.Steps(ctx, in.ID, model.StepQuery{
		Name: in.Name, NeededBy: in.NeededBy, State: in.State, Process: in.Process, Type: in.Type,
		Results: in.Results, Limit: in.Limit, Cursor: in.Cursor,
	})
	found.Steps = list(found.Steps)
	return found, err
}

func waitForWorkflow(ctx context.Context, w *workflow.Workflows, in *waitWorkflowInput) (model.Status, error) {
	poll, cancel := context.WithTimeout(ctx, time.Duration(in.TimeoutMS)*time.Millisecond)
	defer cancel()
	status, err := w.Read.Wait(poll, in.ID)
	switch {
	case err == nil:
		return status, nil
	case ctx.Err() != nil:
		return status, problem(http.StatusServiceUnavailable, "the wait was interrupted: repeat the request")
	case poll.Err() != nil:
		return w.Read.Get(ctx, in.ID)
	}
	return status, err
}
