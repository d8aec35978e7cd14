package workflow

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// limitedStore has room for a number of workflows. With strict it refuses writes beyond that.
type limitedStore struct {
	model.Store
	room   int
	strict bool
}

func (s limitedStore) FreeSpace(ctx context.Context) (bytes int64, full bool, err error) {
	_, counts, err := s.Headers(ctx, model.Listing{State: model.Running, Limit: 1})
	free := s.room
	for _, n := range counts.ByState {
		free -= n
	}
	return int64(free), s.strict && free < 0, err
}

func (r *rig) storedIDs() (ids []string) {
	page, err := r.w.Read.List(r.ctx, model.Query{})
	testenv.Must(r.T, err)
	for _, status := range page.Workflows {
		ids = append(ids, status.ID)
	}
	return ids
}

func TestEvictionTakesTheOldestSucceededWorkflowsAndFailedOnesOnlyFromAFullStore(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("failed", newStep("a"))
		r.end(model.EventFailed, "")
		r.submit("oldest")
		r.submit("old")
		time.Sleep(minKept)
		r.submit("young")

		r.w.driver.evict(r.ctx, limitedStore{Store: r.w.store, room: 3})
		equal(t, "with room for three", r.storedIDs(), []string{"young", "old", "failed"})
		equal(t, "evicted", r.w.driver.evict(r.ctx, limitedStore{Store: r.w.store}), 1)
		equal(t, "nearly full", r.storedIDs(), []string{"young", "failed"})
		r.w.driver.evict(r.ctx, limitedStore{Store: r.w.store, strict: true})
		equal(t, "full", r.storedIDs(), []string{"young"})
		equal(t, "warnings", r.Log.Count("workflows.evicting"), 1)
	})
}

// oomReply is the error of a Redis that has reached maxmemory.
type oomReply struct{}

func (oomReply) Error() string { return "OOM command not allowed" }
func (oomReply) RedisError()   {}

func (s limitedStore) Add(ctx context.Context, a model.Addition) (model.Effects, error) {
	_, full, _ := s.FreeSpace(ctx)
	if full {
		return model.Effects{}, oomReply{}
	}
	return s.Store.Add(ctx, a)
}

func TestSubmissionToAFullStoreEvictsFinishedWorkflows(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("old")
		time.Sleep(minKept)
		r.w.store = limitedStore{Store: r.w.store, strict: true}
		r.submit("new")
		equal(t, "stored", r.storedIDs(), []string{"new"})
	})
}

// pollOnce returns the pause until the next poll.
func (r *rig) pollOnce(st model.Store) time.Duration {
	a, err := st.Poll(r.ctx)
	testenv.Must(r.T, err)
	return r.w.poller.maintain(r.ctx, st, a)
}

func TestPollIsRepeatedAtOnceAfterWork(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		_, _, err := r.w.Submitter.Submit(r.ctx, Definition{ID: "late", Timeout: time.Second, Steps: []Step{newStep("a")}})
		testenv.Must(t, err)
		equal(t, "pause without work", r.pollOnce(r.w.store), pollInterval)
		time.Sleep(time.Second + time.Millisecond)
		equal(t, "pause after a timeout", r.pollOnce(r.w.store), 0)
		r.wantState(0, "late", model.Failed)

		r.broker.Inject(drivertest.Fault{Op: drivertest.OpPublish, Err: sim.ErrInjected, Times: 1})
		r.submit("unpublished", newStep("a").in("q"))
		time.Sleep(2 * publishRetry)
		equal(t, "pause after a publish", r.pollOnce(r.w.store), 0)
		equal(t, "published", r.broker.Held("q").Waiting(), 1)
	})
}

func TestLongEvictionsAndReconciliationsContinueSoon(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for i := range max(evictBatch, model.MaxReconciledRuns) + 1 {
			r.submit("running"+strconv.Itoa(i), newStep("a"))
			r.submit("finished" + strconv.Itoa(i))
		}
		time.Sleep(5 * time.Second)
		equal(t, "pause during a reconciliation", r.pollOnce(r.w.store), reconcilePause)
		equal(t, "pause after a full batch", r.pollOnce(limitedStore{Store: r.w.store, strict: true}), 0)
	})
}

func TestHostPollsOnlyWithAStateSection(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		ctx, cancel := context.WithTimeout(r.ctx, time.Second)
		defer cancel()
		equal(t, "calls", r.storeCalls(func() { testenv.Must(t, r.w.poller.poll(ctx, false)) }), 0)
	})
}

func TestIdleHostFindsWorkflowsOfOthersAndOnlyThenLogsOutages(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.State.Down.Store(true)
		r.work(nothing)
		sim.Advance(time.Second)
		equal(t, "errors while no workflow is stored", r.Log.Count("workflows.unavailable"), 0)

		r.State.Down.Store(false)
		r.broker.Pause("p")
		_, _, err := r.w.Submitter.Submit(r.ctx, Definition{ID: "w", Timeout: time.Second, Steps: []Step{newStep("a")}})
		testenv.Must(t, err)
		r.wantState(idlePollInterval, "w", model.Failed)
		r.State.Down.Store(true)
		sim.Advance(2 * pollInterval)
		equal(t, "errors", r.Log.Count("workflows.unavailable"), 1)
	})
}

func TestTimeoutOfAWorkflowWithAbandonedWorkSparesItsCleanup(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		cleanup := newStep("cleanup", "a")
		cleanup.When = model.WhenAlways
		_, _, err := r.w.Submitter.Submit(r.ctx, Definition{ID: "w", Timeout: time.Minute, Steps: []Step{newStep("a"), cleanup}})
		testenv.Must(t, err)
		h, err := r.w.Read.header(r.ctx, "w")
		testenv.Must(t, err)
		sim.Advance(time.Minute)
		r.w.poller.maintain(r.ctx, r.w.store, &model.Agenda{Due: []string{h.Run, h.Run}})
		equal(t, "state of the cleanup", r.step("w", "cleanup").State, model.StepQueued)
	})
}
