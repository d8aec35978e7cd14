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
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
)

var withFallback = []string{"card", "invoice <card fallback", "ship <card,invoice any"}

func TestBranches(t *testing.T) {
	onEachStore(t, map[string]func(*flow){
		"a success needs no fallback":                testUnneededFallback,
		"a fallback takes the place of a failure":    testFallback,
		"a retry repeats only the failed fallback":   testFailedFallback,
		"a fallback handles only the steps it needs": testFallbackOfAChain,
		"a fallback covers added steps":              testFallbackOfAFanOut,
		"a cancellation starts no fallback":          testCancelledFallback,
		"a rejection leads to a fallback":            testRejectionWithAFallback,
		"a join waits for all branches":              testJoin,
		"a skip spreads along its branch":            testLongSkip,
		"a skip needs a success":                     testSkipOfAFailedRun,
		"a bad skip names its cause":                 testBadSkips,
	})
}

func testUnneededFallback(f *flow) {
	f.submit(withFallback...)
	f.succeed("card", "ship")
	f.want("succeeded: succeeded skipped succeeded")
}

func testFallback(f *flow) {
	f.submit(append([]string{"receipt <card", "alert <card failed"}, withFallback...)...)
	f.fail("card")
	status := f.want("running: failed(handled) skipped queued queued waiting")
	equal(f.T, "cause", status.Error+status.FailedStep, "")
	wantError(f.T, f.w.Retry(f.Context(), f.id), tracking.ErrWrongState, "has no failed step")
	equal(f.T, "refusal of a replay", f.replay("card"), model.RefusedHandled)
	f.succeed("alert", "invoice", "ship")
	equal(f.T, "refusal of a late replay", f.replay("card"), model.RefusedHandled)
	equal(f.T, "error", f.want("succeeded: failed(handled) skipped succeeded succeeded succeeded").Error, "")
}

func testFailedFallback(f *flow) {
	f.submit(withFallback...)
	f.fail("card")
	f.fail("invoice")
	equal(f.T, "cause", f.want("failed: failed(handled) failed skipped").FailedStep, "invoice")
	testenv.Must(f.T, f.w.RetryWith(f.Context(), f.id, RetryOptions{RepeatCleanup: true}))
	f.want("running: failed(handled) queued waiting")
	f.succeed("invoice")
	f.fail("ship")
	testenv.Must(f.T, f.w.RetryWith(f.Context(), f.id, RetryOptions{RepeatCleanup: true}))
	f.succeed("ship")
	f.want("succeeded: failed(handled) succeeded succeeded")
	equal(f.T, "jobs", f.published, map[string]int{"card": 1, "invoice": 2, "ship": 2})
}

func testFallbackOfAChain(f *flow) {
	f.submit("quote", "reserve <quote", "card <reserve", "invoice <reserve,card fallback", "manual <invoice fallback")
	f.fail("quote")
	f.want("failed: failed skipped skipped skipped skipped")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.succeed("quote")
	f.fail("reserve")
	f.fail("invoice")
	f.succeed("manual")
	f.want("succeeded: succeeded failed(handled) skipped failed(handled) succeeded")
}

func testFallbackOfAFanOut(f *flow) {
	f.submit("split", "whole <split fallback", "other")
	split := f.start("split")
	testenv.Must(f.T, split.Add(f.Context(), f.parse("part", "slow", "merge <part,slow any")))
	f.end(split, model.EventSucceeded)
	part := f.start("part")
	testenv.Must(f.T, part.Add(f.Context(), f.parse("leaf")))
	f.end(part, model.EventSucceeded)
	f.fail("leaf")
	equal(f.T, "cause", f.want("running: succeeded waiting queued succeeded queued waiting failed").Error, "")
	f.succeed("slow")
	f.fail("other")
	equal(f.T, "refusal of a replay", f.replay("leaf"), model.RefusedHandled)
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.want("running: succeeded(handled) queued queued succeeded succeeded skipped failed")
	f.succeed("whole", "other")
	f.want("succeeded: succeeded(handled) succeeded succeeded succeeded succeeded skipped failed")
	equal(f.T, "jobs of the fallback", f.published["whole"], 1)
}

func testCancelledFallback(f *flow) {
	f.submit(withFallback...)
	card := f.start("card")
	testenv.Must(f.T, f.w.Cancel(f.Context(), f.id, false))
	f.end(card, model.EventDead)
	f.want("cancelled: failed skipped skipped")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.fail("card")
	testenv.Must(f.T, f.w.Cancel(f.Context(), f.id, false))
	f.want("cancelled: failed(handled) cancelled skipped")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.want("running: failed(handled) queued waiting")
}

func testRejectionWithAFallback(f *flow) {
	f.submit("approve signal=0", "order <approve", "decline <approve fallback", "close <order,decline any")
	f.signal("approve", rejection)
	described, err := (&Run{workflows: f.w, JobRef: jobRefOf(f.job("decline"))}).Describe(f.Context(), f.job("decline"))
	testenv.Must(f.T, err)
	equal(f.T, "needs", string(described.Meta.Get(needsMember)), `{"approve":{"state":"failed","error":"too\texpensive","reason":"signal_rejected","sender":"bob"}}`)
	f.succeed("decline", "close")
	f.want("succeeded: failed(handled) skipped succeeded succeeded")
}

func testJoin(f *flow) {
	f.submit("a", "b", "never <a failed", "join <a,b,never any", "none <never any")
	f.succeed("a")
	f.want("running: succeeded queued skipped waiting skipped")
	f.fail("b")
	f.want("failed: succeeded failed skipped skipped skipped")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.succeed("b", "join")
	f.want("succeeded: succeeded succeeded skipped succeeded skipped")
	equal(f.T, "jobs of the join", f.published["join"], 1)
}

// The branch is longer than the work of one call on PostgreSQL.
func testLongSkip(f *flow) {
	const length = 110
	lines := []string{"decide", "short <decide", "long0 <decide signal=0"}
	for i := 1; i < length; i++ {
		lines = append(lines, fmt.Sprintf("long%d <long%d", i, i-1))
	}
	f.submit(append(lines, fmt.Sprintf("join <short,long%d any", length-1))...)
	run := f.start("decide")
	testenv.Must(f.T, run.Add(f.Context(), f.parse("added always")))
	testenv.Must(f.T, run.Skip(f.Context(), []string{"long0", "long0"}))
	testenv.Must(f.T, run.Skip(f.Context(), []string{"added"}))
	f.end(run, model.EventSucceeded)
	f.wantLate("long0", approval, model.EndedBySkip)
	f.succeed("short", "join")
	status, err := f.w.Read.Get(f.Context(), f.id)
	testenv.Must(f.T, err)
	equal(f.T, "state", status.State, model.Succeeded)
	equal(f.T, "counts", status.Counts, model.Counts{Total: length + 4, Succeeded: 3, Skipped: length + 1})
}

func testSkipOfAFailedRun(f *flow) {
	f.submit("decide", "next <decide")
	run := f.start("decide")
	testenv.Must(f.T, run.Skip(f.Context(), []string{"next"}))
	f.end(run, model.EventDead)
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.succeed("decide")
	f.want("running: succeeded queued")
}

func testBadSkips(f *flow) {
	f.submit("decide", "next <decide", "later <next", "other", "rescue <decide fallback")
	run := f.start("decide")
	var tooMany []string
	for i := range MaxSkipped + 1 {
		tooMany = append(tooMany, strconv.Itoa(i))
	}
	for names, cause := range map[string]string{
		"next nxet":                `cannot skip "nxet": the workflow has no step of that name`,
		"next other":               `cannot skip "other": it does not have "decide" among its needs`,
		"later":                    "among its needs",
		"decide":                   "among its needs",
		"rescue":                   "it is a fallback",
		strings.Join(tooMany, " "): "at most 1000",
	} {
		wantError(f.T, run.Skip(f.Context(), strings.Fields(names)), host.ErrInvalid, cause)
	}
	wantError(f.T, run.Add(f.Context(), f.parse("late <decide fallback")), host.ErrInvalid, "added together")
	f.end(run, model.EventSucceeded)
	f.want("running: succeeded queued waiting queued skipped")
}

func TestReplySkipsStepsThatItAddsEvenThroughAnOutage(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"), newStep("b", "a"), newStep("c", "a"))
		r.work(func(ctx context.Context, job *core.Job) error {
			switch {
			case job.Meta.String(stepMember) != "a":
			case job.Attempt == 1:
				return errors.Join(RunOf(ctx).Skip(ctx, []string{"c"}), sim.ErrInjected)
			default:
				RunOf(ctx).AddOnSuccess([]byte(`{"x": {"type": "t", "process": "p"}}`))
				RunOf(ctx).SkipOnSuccess([]string{"b", "x"})
				r.State.Down.Store(true)
			}
			return nil
		})
		sim.Advance(15 * time.Second)
		r.State.Down.Store(false)
		r.wantState(5*time.Second, "w", model.Succeeded)
		equal(t, "states", []model.StepState{r.step("w", "b").State, r.step("w", "c").State, r.step("w", "x").State}, []model.StepState{model.StepSkipped, model.StepSucceeded, model.StepSkipped})
	})
}

func TestReplyThatSkipsAnUnknownStepIsADeadLetter(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		r.work(func(ctx context.Context, _ *core.Job) error {
			RunOf(ctx).SkipOnSuccess([]string{"nobody"})
			return nil
		})
		r.wantState(time.Second, "w", model.Failed)
		equal(t, "error", r.step("w", "a").Error, `cannot skip "nobody": the workflow has no step of that name`)
		equal(t, "dead letters", len(r.broker.Held("p").Dead), 1)
	})
}
