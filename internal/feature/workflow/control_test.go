package workflow

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/inserts"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/tracing"
	trackingfeature "github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
)

func TestRetryRefusesAWorkflowWithoutSteps(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w")
		wantError(t, r.w.Retry(r.ctx, "w"), tracking.ErrWrongState, "has already succeeded")
	})
}

func TestRetryTakesAProcessOfTheConfigForPresentEvenWithoutAHost(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		r.end(model.EventFailed, "")
		r.Features = []sim.Feature{sim.With(fleet.New)}
		r.Config = strings.Replace(rigConfig, "  p:", "  other:", 1)
		r.work(nothing)
		sim.Advance(time.Second)
		wantError(t, r.w.RetryWith(r.ctx, "w", RetryOptions{Process: "q"}), host.ErrInvalid, "is not stalled")
		testenv.Must(t, r.w.RetryWith(r.ctx, "w", RetryOptions{Process: "q", OldProcess: "p"}))
		equal(t, "process", r.step("w", "a").Process, "q")
	})
}

func nothing(context.Context, *core.Job) error { return nil }

// unchangeableStore fails an operator's changes.
type unchangeableStore struct{ model.Store }

func (unchangeableStore) Control(context.Context, string, model.Command) (model.Effects, error) {
	return model.Effects{}, core.ErrUnavailable
}

func (unchangeableStore) Remove(context.Context, []string) (model.Effects, error) {
	return model.Effects{}, core.ErrUnavailable
}

func TestReassignReportsAFailedChange(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		r.w.store = unchangeableStore{r.w.store}
		wantError(t, errorOf(r.w.Reassign(r.ctx, "p", "q")), core.ErrUnavailable, "")
	})
}

func TestRemoveAllTakesOnlyOldWorkflowsInAFinalState(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("running", newStep("a"))
		r.submit("old")
		time.Sleep(time.Minute)
		r.submit("young")
		wantError(t, errorOf(r.removeAll(model.Running, 0, false)), host.ErrInvalid, "state must be")
		wantError(t, r.w.Remove(r.ctx, "running"), tracking.ErrWrongState, "cancel it first")
		for _, dryRun := range []bool{true, false} {
			removed, err := r.removeAll(model.Succeeded, time.Second, dryRun)
			testenv.Must(t, err)
			equal(t, "removed", removed, 1)
		}
		wantError(t, errorOf(r.w.Read.Get(r.ctx, "old")), tracking.ErrNotFound, "")
		r.wantState(0, "young", model.Succeeded)
	})
}

func TestRemoveAllStopsAtAFailedRemoval(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w")
		r.w.store = unchangeableStore{r.w.store}
		wantError(t, errorOf(r.removeAll(model.Succeeded, 0, false)), core.ErrUnavailable, "")
	})
}

func TestSetResultAcceptsOnlyUnfinishedSteps(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"), newStep("b", "a"))
		testenv.Must(t, r.w.SetResult(r.ctx, "no step", []byte("not even JSON")))
		wantError(t, r.w.SetResult(r.ctx, r.step("w", "b").JobID, []byte("1")), tracking.ErrWrongState, "waiting")
		testenv.Must(t, r.w.SetResult(r.ctx, r.step("w", "a").JobID, []byte("1")))
		r.end(model.EventSucceeded, "")
		equal(t, "result", string(r.step("w", "a").Result), "1")
	})
}

func TestOtherJobsNeedNoStateStore(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		step, plain := r.take()[0], &core.Job{ID: "plain", Type: "t"}
		r.Config = strings.Replace(rigConfig, "state: {store: memory}", "", 1)
		service := r.OpenForTest(sim.Program{Role: host.RoleClient})
		testenv.Must(t, sim.Change(r.ctx, service.Features, host.Change{Kind: host.Empty, Process: "p"}, 0, plain))
		testenv.Must(t, sim.Change(r.ctx, service.Features, host.Change{Kind: host.Reschedule, Place: host.InRecords, Process: "p"}, 0, plain))
		testenv.Must(t, sim.Change(r.ctx, service.Features, host.Change{Kind: host.Move, Process: "p", Target: "q"}, 0, step))
		wantError(t, sim.Change(r.ctx, service.Features, host.Change{Kind: host.Empty, Process: "p"}, 0, step), errors.ErrUnsupported, "need a state store")

		r.work(nothing)
		r.broker.Push("p", step.Append(nil))
		sim.Advance(time.Second)
		equal(t, "dead letters of a host without a store", len(r.broker.Held("p").Dead), 1)
	})
}

func TestTrackingAndWorkflowsLearnOfEachOthersCancellations(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.Config, r.Features = rigConfig+"tracking: {store: memory}", []sim.Feature{sim.With(trackingfeature.New, fleet.New, addresses.New, reconcile.New), sim.With(New, inserts.New, fleet.New, addresses.New, reconcile.New, tracing.New)}
		r.connect(host.RoleClient)
		r.submit("job", newStep("a"))
		testenv.Must(t, r.w.Tracker.Actions.Cancel(r.ctx, r.step("job", "a").JobID))
		equal(t, "step", r.step("job", "a").State, model.StepCancelled)

		r.submit("workflow", newStep("a"))
		testenv.Must(t, r.w.Cancel(r.ctx, "workflow", false))
		record, err := r.w.Tracker.Queries.Get(r.ctx, r.step("workflow", "a").JobID)
		testenv.Must(t, err)
		equal(t, "record", record.State, tracking.StateDiscarded)
	})
}

func TestCountsLeaveOutTheJobsOfCancelledStepsUntilTheQueueIsIdle(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		recount := func(ready, delayed int64) []int64 {
			stats := core.QueueStats{Ready: &ready, Delayed: &delayed}
			r.w.Read.recount(r.ctx, "p", &stats)
			return []int64{*stats.Ready, *stats.Delayed}
		}
		r.submit("w", newStep("a"), newStep("b").delayed(time.Hour))
		testenv.Must(t, r.w.Cancel(r.ctx, "w", false))
		time.Sleep(2 * goneAfter)
		equal(t, "counts", recount(5, 5), []int64{4, 4})
		recount(0, 1)
		equal(t, "counts after an idle queue", recount(5, 5), []int64{5, 4})

		var unknown core.QueueStats
		r.w.Read.recount(r.ctx, "p", &unknown)
		equal(t, "unknown counts", unknown, core.QueueStats{})
	})
}

func (r *rig) removeAll(state model.State, minAge time.Duration, dryRun bool) (found int, err error) {
	err = r.w.Read.EachEnded(r.ctx, state, minAge, func(ids []string) (err error) {
		found += len(ids)
		for i := 0; i < len(ids) && err == nil && !dryRun; i++ {
			err = r.w.Remove(r.ctx, ids[i])
		}
		return err
	})
	return found, err
}
