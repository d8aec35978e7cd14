package workflow

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
)

func TestAddedStepNeedsItsParent(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		run := r.startStep()
		equal(t, "calls to add nothing", r.storeCalls(func() { testenv.Must(t, run.Add(r.ctx, nil)) }), 0)
		testenv.Must(t, run.Add(r.ctx, []Step{newStep("x")}))
		page, err := r.w.Read.Steps(r.ctx, "w", model.StepQuery{NeededBy: "x"})
		testenv.Must(t, err)
		equal(t, "needs", len(page.Steps), 1)

		testenv.Must(t, r.w.Cancel(r.ctx, "w", true))
		testenv.Must(t, run.Add(r.ctx, []Step{newStep("x")})) // a repeat changes nothing
		wantError(t, run.Add(r.ctx, []Step{newStep("y")}), tracking.ErrWrongState, "is not running")
	})
}

func TestStepOfARemovedWorkflowCannotAddToItsSuccessor(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		old := r.startStep()
		testenv.Must(t, errors.Join(r.w.Cancel(r.ctx, "w", true), r.w.Remove(r.ctx, "w")))
		r.submit("w", newStep("a"))
		r.startStep()
		wantError(t, old.Add(r.ctx, []Step{newStep("x")}), tracking.ErrNotFound, "")
	})
}

func TestDescribeInlinesTheOutcomesOfTheNeeds(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"), newStep("b"), newStep("c", "a", "b"))
		r.end(model.EventSucceeded, "1")
		run := r.startStep()
		described, err := run.Describe(r.ctx, run.job)
		testenv.Must(t, err)
		equal(t, "the documented offer", string(described.Meta.Get("workflowSavesSkips")), "true")
		equal(t, "needs", string(described.Meta.Get(needsMember)), `{"a":{"state":"succeeded","result":1},"b":{"state":"succeeded","result":1}}`)
	})
}

func TestDescribeLeavesLargeResultsToACursor(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", fanOut(5)...)
		r.end(model.EventSucceeded, `"`+strings.Repeat("x", MaxResultSize-2)+`"`)
		run := r.startStep()
		described, err := run.Describe(r.ctx, run.job)
		testenv.Must(t, err)
		equal(t, "cursor", described.Meta.String(needsNextMember), "3")
	})
}

func TestStepsOfAReplyAreAddedEvenThroughAnOutage(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		r.work(func(ctx context.Context, job *core.Job) error {
			if job.Type == "t" {
				RunOf(ctx).AddOnSuccess([]byte(`{"x": {"type": "added", "process": "p"}}`))
				r.State.Down.Store(true)
			}
			return nil
		})
		sim.Advance(5 * time.Second)
		r.State.Down.Store(false)
		r.wantState(5*time.Second, "w", model.Succeeded)
		equal(t, "added by", r.step("w", "x").AddedBy, "a")
	})
}

func TestShutdownEndsTheWaitToAddSteps(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		run := r.startStep()
		run.AddOnSuccess([]byte(`{"x": {"type": "t", "process": "p"}}`))
		r.State.Down.Store(true)
		ctx, cancel := context.WithTimeout(r.ctx, 2500*time.Millisecond)
		defer cancel()
		wantError(t, run.afterSuccess(ctx), context.DeadlineExceeded, "")
	})
}

func TestRunningStepKeepsItsLeaseWithFewRenewalsAndIsInterruptedByACancel(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		var starts atomic.Int64
		r.work(func(ctx context.Context, _ *core.Job) error {
			starts.Add(1)
			<-ctx.Done()
			return ctx.Err()
		})
		sim.Advance(state.LeaseTime + 1100*time.Millisecond)

		r.broker.Push("p", r.broker.Held("p").InFlight[0])
		sim.Advance(time.Second)
		equal(t, "starts", starts.Load(), 1)
		testenv.Must(t, r.w.Cancel(r.ctx, "w", false))
		r.wantState(2*watchInterval, "w", model.Cancelled)
	})
}

// holding is a feature that keeps every job waiting after the workflow's stage has admitted it.
func holding(open *atomic.Bool) sim.Feature {
	admit := func(_ context.Context, tickets []*core.Ticket) error {
		for _, ticket := range tickets {
			if !open.Load() {
				ticket.Wait(core.Wait{Reason: "held", Retry: time.Second})
			}
		}
		return nil
	}
	return sim.Extending(func(*config.Process) core.Extension { return core.Extension{Stage: &core.Stage{Admit: admit}} })
}

func TestStepThatWaitsForAnotherFeatureIsQueued(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		var open atomic.Bool
		r.Features = append(r.Features, holding(&open))
		r.submit("w", newStep("a"))
		r.work(nothing)
		sim.Advance(500 * time.Millisecond)
		equal(t, "state", r.step("w", "a").State, model.StepQueued)
		open.Store(true)
		r.wantState(time.Second, "w", model.Succeeded)
	})
}

func TestEventDescribesHowARunEnded(t *testing.T) {
	t.Parallel()
	started := time.Unix(1000, 0)
	run := &Run{job: &core.Job{Attempt: 1}, started: started}
	var end core.Completion
	equal(t, "attempt of a job that returns unstarted", run.event(model.EventReturned, end).Ended, nil)
	end.Started, end.Cost = true, time.Second
	equal(t, "end", run.event(model.EventSucceeded, end).Ended.Ended, started.Add(time.Second))
	end.Abandoned = true
	equal(t, "lease of an abandoned handler", run.event(model.EventDead, end).Queued, &model.QueuedJob{Attempt: 1, Abandoned: true})
}

func TestEarlyAdmissionServesOneDeliveryOfItsProcess(t *testing.T) {
	t.Parallel()
	var early earlyAdmissions
	job := model.JobRef{Ref: model.Ref{Run: "r", Index: 1}, Revision: 1}
	early.add(job, earlyAdmission{process: "p", owner: "o", asked: time.Now().Add(time.Hour)})
	var used []bool
	for _, process := range []string{"q", "p", "p"} {
		_, ok := early.use(process, job)
		used = append(used, ok)
	}
	equal(t, "used", used, []bool{false, true, false})
}

func TestStepThatIsCancelledJustBeforeItsBulkCallDoesNotStart(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const fills = 5 * watchInterval / 2
		registry := core.NewRegistry()
		testenv.Must(t, core.HandleBulk(registry, "t", core.BulkOptions{Size: 2, Wait: fills}, func(context.Context, []core.BulkJob[any]) error {
			t.Error("the step has started")
			return nil
		}))
		r.submit("w", newStep("a"))
		r.Start(sim.Program{Registry: registry})
		sim.Advance(fills - 10*time.Millisecond)
		testenv.Must(t, r.w.Cancel(r.ctx, "w", false))
		r.wantState(time.Second, "w", model.Cancelled)
	})
}
