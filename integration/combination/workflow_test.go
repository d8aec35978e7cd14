package combination

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	workflowmodel "github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

const (
	actSubmit         action = "submit"
	actCancelWorkflow action = "cancel workflow"
	actForceCancel    action = "force cancel workflow"
	actRetryWorkflow  action = "retry workflow"
	actCancelStep     action = "cancel step" // its job, through tracking
)

// workflowSpec is a workflow. A step comes after those that it needs.
type workflowSpec struct {
	id    string
	steps []*stepSpec
	// signal is a further step that has no job, or nil.
	signal        *stepSpec
	signalTimeout time.Duration
}

type stepSpec struct {
	*jobSpec // script.Step is its name, which is unique in the scenario
	workflow *workflowSpec
	needs    []*stepSpec
	when     workflowmodel.When
}

// addWorkflows replaces the end of the scenario with workflows and operations on them, which it
// spreads over the rest.
func (s *scenario) addWorkflows(r *rand.Rand) {
	s.steps = s.steps[:len(s.steps)*2/3]
	operations := []action{actCancelWorkflow, actForceCancel, actRetryWorkflow, actRetryWorkflow, actReplay, actReplay}
	if s.tracked() {
		operations = append(operations, actCancelStep, actCancelStep)
	}
	for i := range 3 {
		w, at := s.newWorkflow(r, fmt.Sprint("w", i)), r.IntN(len(s.steps))
		s.steps = slices.Insert(s.steps, at, step{action: actSubmit, target: w.steps[0]})
		for range pick(r, 0, 0, 1, 3) {
			at += 1 + r.IntN(min(len(s.steps)-at, 8))
			next := step{after: millis(r, 0, 40, 900), action: pick(r, operations...), target: pick(r, w.steps...)}
			if next.action == actReplay {
				next.job, next.target = next.target.jobSpec, nil
			}
			s.steps = slices.Insert(s.steps, at, next)
		}
	}
}

func (s settings) newWorkflow(r *rand.Rand, id string) *workflowSpec {
	w := &workflowSpec{id: id}
	for i := range pick(r, 2, 3, 5) {
		next := &stepSpec{jobSpec: s.newJob(r, nil), workflow: w, when: workflowmodel.WhenSucceeded}
		next.Serial, next.Step, next.deadline = -1, fmt.Sprint(id, ".", i), 0
		next.id, next.delay = next.Step, millis(r, 0, 0, 0, 500)
		next.idempotencyKey = pick(r, next.Step, next.Step, next.Step, next.Step, "key1") // ordinary jobs have key1 too
		next.Results = strings.Fields(pick(r, "SUCCESS", "SUCCESS", "SUCCESS", "SUCCESS", "SUCCESS", "RETRY SUCCESS", "RETRY", "FAIL", "FAIL", "DISCARD"))
		for _, k := range r.Perm(i)[:min(i, pick(r, 0, 1, 1, 2, 4))] {
			next.needs = append(next.needs, w.steps[k])
			next.when = pick(r, workflowmodel.WhenSucceeded, workflowmodel.WhenSucceeded, workflowmodel.WhenSucceeded, workflowmodel.WhenAlways, workflowmodel.WhenFailed)
		}
		w.steps = append(w.steps, next)
	}
	return w
}

func (s *stepSpec) String() string {
	var needs []string
	for _, need := range s.needs {
		needs = append(needs, need.Step)
	}
	return fmt.Sprintf("%v when %v %s", *s.jobSpec, needs, s.when)
}

// workflowRun is what the client observed of a workflow.
type workflowRun struct {
	*workflowSpec
	submission *event
	replays    []*event // that sent a dead letter of one of its steps

	// The final state.
	stored  bool
	status  workflowmodel.Status
	states  map[string]workflowmodel.StepStatus
	records map[string]tracking.Job
}

// stepIdentity is equal for all deliveries of a step, which hosts publish unobserved.
func stepIdentity(name string) string { return "step " + name }

func (c *client) performOnWorkflow(ctx context.Context, e *event) error {
	id := e.target.workflow.id
	switch e.action {
	case actSubmit:
		return c.submit(ctx, e)
	case actCancelWorkflow, actForceCancel:
		return c.flows.Cancel(ctx, id, e.is(actForceCancel))
	case actApprove, actReject:
		return c.signal(ctx, e)
	case actRetryWorkflow:
		return c.flows.Retry(ctx, id)
	default:
		page, err := c.flows.Read.Steps(ctx, id, workflowmodel.StepQuery{Name: e.target.Step})
		if err != nil {
			return err
		}
		jobs, jobID := c.jobs.In(page.Steps[0].Process), page.Steps[0].JobID
		if e.is(actReschedule) {
			return jobs.Reschedule(ctx, jobID, time.Now().Add(e.duration))
		}
		return jobs.Cancel(ctx, jobID)
	}
}

func (c *client) submit(ctx context.Context, e *event) error {
	w := e.target.workflow
	c.workflows = append(c.workflows, &workflowRun{workflowSpec: w, submission: e})
	definition := workflow.Definition{ID: w.id}
	if w.signal != nil {
		c.stepPublishes = append(c.stepPublishes, &publish{jobSpec: w.signal.jobSpec, identity: stepIdentity(w.signal.Step), cause: e})
		definition.Steps = append(definition.Steps, w.signalStep())
	}
	for _, s := range w.steps {
		c.stepPublishes = append(c.stepPublishes, &publish{jobSpec: s.jobSpec, identity: stepIdentity(s.Step), cause: e})
		next := workflow.Step{Name: s.Step, Process: s.process, When: s.when, Outgoing: core.Outgoing{Job: c.newJob(s.jobSpec), Delay: s.delay}}
		for _, need := range s.needs {
			next.Needs = append(next.Needs, need.Step)
		}
		definition.Steps = append(definition.Steps, next)
	}
	if e.inTx {
		return c.application().submit(ctx, definition)
	}
	_, _, err := c.flows.Submitter.Submit(ctx, definition)
	return err
}

// replayedStep notes that the current step of the scenario has sent the dead letter of a step.
func (c *client) replayedStep(name string) {
	for _, w := range c.workflows {
		if strings.HasPrefix(name, w.id+".") {
			w.replays = append(w.replays, c.current())
		}
	}
}

// awaitWorkflows gives up silently a minute after the last run; the model reports the workflows that
// still run. A step may be unpublished or lost while all queues are empty.
func (c *client) awaitWorkflows(ctx context.Context) {
	limit := time.Minute + 40*c.handlerLag
	if c.variant == resends { // each resent call that takes a step over costs a lease
		limit = 20 * state.LeaseTime
	}
	for reports, since := 0, time.Now(); time.Since(since) < limit; time.Sleep(time.Second) {
		if page, err := c.flows.Read.List(ctx, workflowmodel.Query{State: workflowmodel.Running}); err == nil && len(page.Workflows) == 0 {
			return
		}
		if n := countRuns(c.env.reports()); n != reports {
			reports, since = n, time.Now()
		}
	}
}

func (c *client) readWorkflows(ctx context.Context) {
	for _, w := range c.workflows {
		var err error
		w.status, err = c.flows.Read.Get(ctx, w.id)
		if errors.Is(err, tracking.ErrNotFound) {
			continue
		}
		testenv.Must(c.t, err)
		page, err := c.flows.Read.Steps(ctx, w.id, workflowmodel.StepQuery{})
		testenv.Must(c.t, err)
		w.stored, w.states, w.records = true, map[string]workflowmodel.StepStatus{}, map[string]tracking.Job{}
		for _, s := range page.Steps {
			w.states[s.Name] = s
			if !c.tracked() || s.Signal {
				continue
			}
			if record, err := c.jobs.In(s.Process).Get(ctx, s.JobID); !errors.Is(err, tracking.ErrNotFound) {
				testenv.Must(c.t, err)
				w.records[s.Name] = record
			}
		}
	}
}
