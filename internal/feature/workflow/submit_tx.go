package workflow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// namesakeTimeout is short, because the application's transaction may hold a pooler's last connection.
const namesakeTimeout = 500 * time.Millisecond

// request is the stored form of a workflow that an application's transaction has submitted. It names
// its run, so the store takes a second application of it for a resent call.
type request struct {
	ID        string            `json:"id"`
	Run       string            `json:"run"`
	Name      string            `json:"name,omitempty"`
	Trace     map[string]string `json:"trace,omitempty"`
	Timeout   time.Duration     `json:"timeout_ns"`
	Retention time.Duration     `json:"retention_ns"`
	Steps     []requestedStep   `json:"steps"`
}

type requestedStep struct {
	Name        string     `json:"name"`
	Process     string     `json:"process,omitempty"`
	JobType     string     `json:"type,omitempty"`
	When        model.When `json:"when"`
	Needs       []string   `json:"needs,omitempty"`
	HasFallback bool       `json:"has_fallback,omitempty"`
	Job         []byte     `json:"job"`
}

// SubmitInTx is Submit for a workflow that exists if, and only if, tx commits. A step's queue must be in its database.
func (sub *Submitter) SubmitInTx(ctx context.Context, tx database.Tx, d Definition) (id string, err error) {
	id, _, err = sub.check(ctx, d, func(ctx context.Context, s submission) (created bool, err error) {
		if d.ID != "" && sub.isStored(ctx, d.ID) {
			return false, sub.checkRepeat(ctx, s)
		}
		return true, sub.request(ctx, tx, s)
	})
	return id, err
}

// isStored is false in any doubt. The store then decides after the commit.
func (sub *Submitter) isStored(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, namesakeTimeout)
	defer cancel()
	_, err := sub.read.header(ctx, id)
	return err == nil
}

// request leaves a submission to the hosts of the first step that it can reach. That is usually the first to run.
func (sub *Submitter) request(ctx context.Context, tx database.Tx, s submission) error {
	r := request{ID: s.ID, Run: s.run, Name: s.Info.Name, Trace: s.Info.Trace, Timeout: s.Timeout, Retention: s.Retention}
	for _, step := range s.steps {
		r.Steps = append(r.Steps, requestedStep{
			Name: step.Name, Process: step.Process, JobType: step.JobType, When: step.When,
			Needs: step.needs, HasFallback: step.hasFallback, Job: []byte(step.job),
		})
	}
	body, _ := json.Marshal(r) // Its fields always encode.
	for _, name := range processesOf(s.steps) {
		process, err := sub.Process(name)
		if err != nil {
			return err
		}
		joined, err := sub.Inserts.Join(tx, process)
		if err != nil {
			return err
		}
		if joined != nil {
			return joined.Request(ctx, sub.Binding(process), brokerops.Request{Kind: brokerops.WorkflowRequest, Subject: s.ID, Body: body})
		}
	}
	return invalid("a transaction can submit a workflow only if the queue of a step is in its PostgreSQL database: publish a job whose handler submits it with a fixed id")
}

// applyRequest stores a workflow whose transaction has committed.
func (sub *Submitter) applyRequest(ctx context.Context, body []byte) error {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return fmt.Errorf("read a workflow: %w", err)
	}
	s := submission{run: r.Run}
	s.Submission = model.Submission{ID: r.ID, Info: model.Info{Name: r.Name, Trace: r.Trace}, Timeout: r.Timeout, Retention: r.Retention}
	for _, step := range r.Steps {
		plan := model.Plan{Name: step.Name, Process: step.Process, JobType: step.JobType, When: step.When}
		s.steps = append(s.steps, prepared{Plan: plan, needs: step.Needs, hasFallback: step.HasFallback, job: string(step.Job)})
	}
	_, err := sub.store(ctx, s)
	if errors.Is(err, tracking.ErrWrongState) { // Another workflow has taken the id while the transaction was open.
		sub.Logger().Error("workflow.not_submitted", "workflowId", r.ID, "error", host.Masked(err))
		return nil
	}
	return err
}
