package workflow

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/feature/workflow/redisstore"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
)

func TestInvalidQueriesAreRefusedWithoutTheStore(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.State.Down.Store(true)
		for text, q := range map[string]model.Query{
			"state must be": {State: "done"}, "only running": {State: model.Failed, Stalled: true}, "the limit": {Limit: maxPage + 1}, "the cursor": {Cursor: "x"},
		} {
			wantError(t, errorOf(r.w.Read.List(r.ctx, q)), host.ErrInvalid, text)
		}
		wantError(t, errorOf(r.w.Read.Steps(r.ctx, "w", model.StepQuery{State: "done"})), host.ErrInvalid, "state must be")
		wantError(t, errorOf(r.w.Read.Get(r.ctx, "")), tracking.ErrNotFound, "")
	})
}

func TestReadsReportEachFailedStoreCall(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"), newStep("b", "a"))
		for name, read := range map[string]func() error{
			"Get":   func() error { return errorOf(r.w.Read.Get(r.ctx, "w")) },
			"List":  func() error { return errorOf(r.w.Read.List(r.ctx, model.Query{})) },
			"Graph": func() error { return errorOf(r.w.Read.Graph(r.ctx, "w")) },
			"Steps": func() error { return errorOf(r.w.Read.Steps(r.ctx, "w", model.StepQuery{NeededBy: "b"})) },
		} {
			for n, failed := 1, true; failed; n++ {
				hasFailed := r.State.FailCall(n)
				err := read()
				failed = hasFailed()
				equal(t, fmt.Sprint(name, " fails with call ", n), errors.Is(err, core.ErrUnavailable), failed)
			}
		}
	})
}

func TestStepsAreFilteredAndPaged(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"), newStep("b").in("q"), newStep("c", "a", "b"))
		names := func(q model.StepQuery) (names []string, next string) {
			page, err := r.w.Read.Steps(r.ctx, "w", q)
			testenv.Must(t, err)
			for _, step := range page.Steps {
				names = append(names, step.Name+"<"+strings.Join(step.Needs, ","))
			}
			return names, page.Next
		}
		got, _ := names(model.StepQuery{Process: "p"})
		equal(t, "steps of p", got, []string{"a<", "c<a,b"})
		got, next := names(model.StepQuery{Limit: 2})
		equal(t, "first page", got, []string{"a<", "b<"})
		got, _ = names(model.StepQuery{Cursor: next})
		equal(t, "second page", got, []string{"c<a,b"})
		wantError(t, errorOf(r.w.Read.Steps(r.ctx, "w", model.StepQuery{Name: "x"})), tracking.ErrNotFound, `no step named "x"`)
	})
}

func TestReadingTheStepsOfADeletedWorkflowFails(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		id := r.step("w", "a").JobID
		r.end(model.EventSucceeded, "")
		testenv.Must(t, r.w.Remove(r.ctx, "w"))
		wantError(t, r.w.SetResult(r.ctx, id, []byte("1")), tracking.ErrNotFound, "no workflow has a step")
	})
}

func TestWaitReturnsTheLastStatusWhenItsContextEnds(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		ctx, cancel := context.WithTimeout(r.ctx, 50*time.Millisecond)
		defer cancel()
		status, err := r.w.Read.Wait(ctx, "w")
		wantError(t, err, context.DeadlineExceeded, "")
		equal(t, "state", status.State, model.Running)
	})
}

func TestWorkflowsAreStalledWhileNoHostRuns(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		wantStalls := func(message string) {
			t.Helper()
			equal(t, "stalls", r.w.Read.stalls(r.ctx), []host.Stall{{Message: message + " stalled, because no host is running"}})
		}
		r.submit("first", newStep("a"))
		time.Sleep(2 * unattendedAfter)
		wantStalls("1 workflow is")
		r.submit("second", newStep("a"))
		time.Sleep(2 * unattendedAfter)
		wantStalls("2 workflows are")

		r.submit("young", newStep("a"))
		page, err := r.w.Read.List(r.ctx, model.Query{Stalled: true})
		testenv.Must(t, err)
		equal(t, "listed and counted", []int{len(page.Workflows), page.Stalled}, []int{2, 3})
	})
}

func TestHostThatDoesNotReconcileStillCountsAsRunning(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a").delayed(time.Hour))
		r.Features = []sim.Feature{sim.With(fleet.New)}
		r.work(nothing)
		sim.Advance(unattendedAfter + time.Second)
		equal(t, "stalled", r.status("w").Stalled, "")
	})
}

func TestGraphLeavesOutStepsBeyondItsLimit(t *testing.T) {
	t.Parallel()
	vertices := make([]vertex, 1+maxNodes+5)
	for i := range vertices {
		vertices[i].JobType = strconv.Itoa(i)
	}
	graph := fold(vertices)
	equal(t, "nodes and omitted steps", []int{len(graph.Nodes), graph.Omitted}, []int{maxNodes, 5})
}

func TestEdgesLeaveFromTheLastAddedSteps(t *testing.T) {
	t.Parallel()
	// Step 1 has added the chain 3, 4. Step 2 needs step 1.
	vertices := []vertex{{}, {}, {needs: "1-1,"}, {Plan: model.Plan{Parent: 1}}, {Plan: model.Plan{Parent: 1}, needs: "3-3,"}}
	fold(vertices)
	equal(t, "edges", edgesOf(vertices), []model.Edge{{From: 4, To: 2}, {From: 1, To: 3, Added: true}, {From: 3, To: 4}})
}

func TestDamagedValuesAreReadAsEmpty(t *testing.T) {
	t.Parallel()
	equal(t, "plan", redisstore.ParsePlan("s\tp"), model.Plan{})
	equal(t, "attempt", redisstore.ParseAttempt("1"), model.Attempt{})
	equal(t, "state", redisstore.StateOf(""), "")
}

func TestRangesCanBeReadInPart(t *testing.T) {
	t.Parallel()
	var got []int
	for index := range model.IndexesOf("1-2,7-9,") {
		got = append(got, index)
		if index == 7 {
			break
		}
	}
	equal(t, "indexes", got, []int{1, 2, 7})
}

func TestOnlyWellFormedJobsReferToTheCurrentStep(t *testing.T) {
	t.Parallel()
	id := newRun() + "_1"
	equal(t, "step ids", []bool{IsStepID(model.JobIDPrefix + id), IsStepID(id)}, []bool{true, false})
	damaged := &core.Job{ID: model.JobIDPrefix + id}
	testenv.Must(t, damaged.Meta.Set(revisionMember, "x"))
	equal(t, "revision", jobRefOf(damaged).Revision, -1)
}

func TestNoMetricsAreReportedBeforeTheFirstPoll(t *testing.T) {
	t.Parallel()
	equal(t, "metrics", len(new(metrics).read()), 0)
}

func TestEmptyListTakesNoCallToDescribeWorkflows(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		equal(t, "calls", r.storeCalls(func() { testenv.Must(t, errorOf(r.w.Read.List(r.ctx, model.Query{}))) }), 2)
	})
}

func TestOnlyStalledWorkflowsTakeUpAPageOfThem(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("first", newStep("a"))
		r.submit("second", newStep("a"))
		page, err := r.w.Read.List(r.ctx, model.Query{Stalled: true, Limit: 1})
		testenv.Must(t, err)
		equal(t, "cursor", page.Next, "")
	})
}

func TestWorkflowsAreSearchedByIDAndName(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("Import-1", newStep("a"))
		r.submit("import-2", newStep("a"))
		for i := range searchPageSize {
			r.submit(fmt.Sprint("other-", i), newStep("a"))
		}
		_, _, err := r.w.Submitter.Submit(r.ctx, Definition{ID: "named", Name: "Nightly import", Steps: []Step{newStep("a")}})
		testenv.Must(t, err)
		var pages []string
		for q := (model.Query{Text: "IMPORT", Limit: 2}); len(pages) == 0 || q.Cursor != ""; {
			page, err := r.w.Read.List(r.ctx, q)
			testenv.Must(t, err)
			var ids []string
			for _, status := range page.Workflows {
				ids = append(ids, status.ID)
			}
			pages, q.Cursor = append(pages, strings.Join(ids, " ")), page.Next
		}
		equal(t, "pages", pages, []string{"named import-2", "Import-1"})
	})
}
