package workflow

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/feature/workflow/tablestore"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
)

var twoApprovers = []string{"ann signal=0", "bob signal=60000", "ship <ann,bob first"}

func TestJoins(t *testing.T) {
	onEachStore(t, map[string]func(*flow){
		"a rejected order does not ship":                   testRejectedOrder,
		"an order that needs no approval ships":            testSkippedApproval,
		"first goes on at once, and the other waits end":   testFirst,
		"first goes on after a timeout":                    testFirstAfterATimeout,
		"first does not run beside a fallback":             testFirstAfterARejection,
		"first without a success fails and can be retried": testFirstWithoutASuccess,
		"first lets other jobs go on":                      testFirstBesideAJob,
		"a bad first step names its cause":                 testBadFirstSteps,
		"a cancelled job starts no fallback":               testCancelledJob,
		"a rejection passes a long branch":                 testLongRejectedBranch,
	})
}

var order = []string{
	"check", "approve <check signal=0", "decline <approve fallback", "ship <check,approve any",
	"pack <approve", "send <check,pack any", "mail <decline", "close <ship,mail any",
}

func testRejectedOrder(f *flow) {
	f.submit(order...)
	f.succeed("check")
	f.signal("approve", rejection)
	f.succeed("decline", "mail", "close")
	f.want("succeeded: succeeded failed(handled) succeeded skipped skipped skipped succeeded succeeded")
}

func testSkippedApproval(f *flow) {
	f.submit(order...)
	check := f.start("check")
	testenv.Must(f.T, check.Skip(f.Context(), []string{"approve"}))
	f.end(check, model.EventSucceeded)
	f.want("running: succeeded skipped skipped queued skipped queued skipped waiting")
}

func testFirst(f *flow) {
	f.submit("ann signal=0", "bob signal=60000", "remind <bob failed", "timer delayed", "boss <timer signal=0", "ship <ann,bob,boss first")
	f.signal("ann", approval)
	f.want("running: succeeded skipped skipped skipped skipped queued")
	f.wantLate("bob", rejection, model.EndedBySkip)
	f.fail("ship")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.succeed("ship")
	f.want("succeeded: succeeded skipped skipped skipped skipped succeeded")
}

func testFirstAfterATimeout(f *flow) {
	f.submit(twoApprovers...)
	testenv.Must(f.T, f.w.TimeOut(f.Context(), f.id, "bob"))
	f.want("running: awaiting failed waiting")
	f.signal("ann", approval)
	equal(f.T, "error", f.want("running: succeeded failed(handled) queued").Error, "")
	f.fail("ship")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.succeed("ship")
	f.want("succeeded: succeeded failed(handled) succeeded")
}

func testFirstAfterARejection(f *flow) {
	f.submit(append(slices.Clone(twoApprovers), "decline <ann,bob fallback")...)
	f.signal("bob", rejection)
	f.wantLate("ann", approval, model.EndedByRejection)
	f.want("running: succeeded failed(handled) skipped queued")
}

func testFirstWithoutASuccess(f *flow) {
	f.submit(twoApprovers...)
	f.signal("ann", rejection)
	f.signal("bob", rejection)
	f.want("failed: failed failed skipped")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.signal("bob", approval)
	f.want("running: skipped succeeded queued")
}

func testFirstBesideAJob(f *flow) {
	f.submit("fast", "slow", "ask <slow signal=0", "use <fast,ask first")
	f.succeed("fast", "use")
	f.want("running: succeeded queued waiting succeeded")
	f.wantLate("ask", approval, model.EndedBySkip)
	f.fail("slow")
	f.want("failed: succeeded failed skipped succeeded")
}

func testBadFirstSteps(f *flow) {
	f.submit("a", "b", "join <a,b first")
	run := f.start("a")
	wantError(f.T, run.Skip(f.Context(), []string{"join"}), host.ErrInvalid, "it may have started")
	wantError(f.T, run.Add(f.Context(), f.parse("alone first")), host.ErrInvalid, "must need 1 to 1000 steps")
}

func testCancelledJob(f *flow) {
	f.submit("card", "invoice <card fallback", "split", "whole <split fallback")
	split := f.start("split")
	testenv.Must(f.T, split.Add(f.Context(), f.parse("part")))
	f.end(split, model.EventSucceeded)
	f.end(f.start("part"), model.EventCancelled)
	f.end(f.start("card"), model.EventCancelled)
	equal(f.T, "cause", f.want("failed: cancelled skipped succeeded skipped cancelled").FailedStep, "part")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.fail("part")
	f.fail("card")
	f.want("running: failed(handled) queued succeeded(handled) queued failed")
}

// In the full tier, the branch is longer than the work of one call.
func testLongRejectedBranch(f *flow) {
	length := 3
	if testenv.IsFull() {
		length = tablestore.CallBudget + 100
	}
	lines := []string{"check", "s0 signal=0", "decline <s0 fallback"}
	for i := range length {
		lines = append(lines, fmt.Sprintf("s%d <s%d", i+1, i))
	}
	f.submit(append(lines, fmt.Sprintf("ship <check,s%d any", length), "close <ship,decline any")...)
	f.signal("s0", rejection)
	f.succeed("check", "decline", "close")
	equal(f.T, "state", f.step("ship").State, model.StepSkipped)
}
