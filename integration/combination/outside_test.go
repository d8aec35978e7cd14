package combination

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	workflowmodel "github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/ops/move"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// These actions take jobs or data away behind the workers' backs.
const (
	actMove     action = "move"
	actEmpty    action = "empty"
	actPurge    action = "purge"     // with the broker's own tools
	actDrop     action = "drop"      // the broker loses one message
	actRollback action = "roll back" // the state store loses the writes of the step's duration
)

// longWork outlasts two leases.
const longWork = 2*state.LeaseTime + 5*time.Second

// lengthenJobs gives some jobs and steps longWork.
func (s *scenario) lengthenJobs(r *rand.Rand) {
	var jobs []*jobSpec
	for _, next := range s.steps {
		if next.action == actPublish {
			jobs = append(jobs, next.job)
		} else if next.action == actSubmit {
			pick(r, next.target.workflow.steps...).Work = pick(r, longWork, time.Second)
		}
	}
	for range min(len(jobs), 2) {
		pick(r, jobs...).Work = longWork
	}
}

// addOutsideActions follows each submission with some of them, and with repeated retries and replays.
func (s *scenario) addOutsideActions(r *rand.Rand) {
	kinds := []action{actEmpty, actPurge, actPurge, actDrop, actRollback, actRetryWorkflow}
	if s.tracked() {
		kinds = append(kinds, actReschedule)
	}
	kinds = []action{pick(r, kinds...), pick(r, kinds...)} // few, so that their excuses do not hide each other
	if s.hasMoves {
		kinds[0] = actMove
	}
	var steps []step
	for _, next := range s.steps {
		if next.action == actPause { // a rollback could bring it back
			continue
		}
		steps = append(steps, next)
		if next.action == actSubmit {
			steps = append(steps, s.outsideAction(r, pick(r, kinds...), pick(r, next.target.workflow.steps...))...)
		}
	}
	s.steps = steps
}

func (s *scenario) outsideAction(r *rand.Rand, kind action, target *stepSpec) (steps []step) {
	next := step{action: kind, after: millis(r, 0, 5, 200, 900), process: target.process}
	switch kind {
	case actRetryWorkflow:
		for range 3 {
			steps = append(steps, step{action: actRetryWorkflow, after: millis(r, 0, 900, 2000), target: target})
		}
		return append(steps, step{action: actReplay, after: next.after, job: target.jobSpec}, step{action: actReplay, job: target.jobSpec})
	case actReschedule:
		next.target, next.duration = target, millis(r, 0, 3000, 20000)
	case actRollback:
		next.server, next.duration = stateStore, millis(r, 50, 400, 3000)
	}
	return []step{next}
}

// performOnQueue is for the commands of an operator that take all waiting jobs.
func (c *client) performOnQueue(ctx context.Context, e *event) (err error) {
	if e.is(actEmpty) {
		_, err = manage.Empty(ctx, c.service.ForManage(), e.process, tracking.ActionOptions{})
		return err
	}
	if e.isOfRollout {
		return c.bringJobs(ctx, e.process)
	}
	other := c.processes[1-slices.Index(c.processes, e.process)]
	_, err = move.Run(ctx, c.service.ForMove(), e.process, other, move.Options{})
	return err
}

// readLastKeys removes the workflows, and gives hosts a minute to free the keys of jobs that are gone.
func (c *client) readLastKeys(ctx context.Context) {
	for _, ended := range []workflowmodel.State{workflowmodel.Succeeded, workflowmodel.Failed, workflowmodel.Cancelled} {
		err := c.flows.Read.EachEnded(ctx, ended, 0, func(ids []string) error {
			for _, id := range ids {
				testenv.Must(c.t, c.flows.Remove(ctx, id))
			}
			return nil
		})
		testenv.Must(c.t, err)
	}
	time.Sleep(time.Minute)
	c.keys = c.env.stateKeys()
}
