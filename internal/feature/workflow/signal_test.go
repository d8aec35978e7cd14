package workflow

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/feature/workflow/tablestore"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
)

const oddResult = "{ \"n\": 9007199254740993, \"s\": \"<\\u0000ü>\" }\n"

var (
	approval  = Signal{Result: []byte(oddResult), Sender: "ann"}
	rejection = Signal{Reject: "too\texpensive", Sender: "bob"}
)

func TestSignalSteps(t *testing.T) {
	onEachStore(t, map[string]func(*flow){
		"a signal becomes the result":                 testSignalResult,
		"an early signal is kept":                     testEarlySignal,
		"a signal is kept as its wait begins":         testSignalBesideItsNeed,
		"the first end of a wait wins":                testFirstEndWins,
		"one of racing ends wins":                     testRacingEnds,
		"a timeout needs no host to count":            testTimeoutWithoutAHost,
		"a retry waits afresh":                        testRetryWaitsAfresh,
		"any host applies a timeout":                  testTimeout,
		"the timeout of the workflow ends a wait":     testWorkflowTimeoutEndsAWait,
		"each step has its own signal":                testOwnSignals,
		"an added step waits":                         testAddedSignalStep,
		"a cleanup step waits for the new outcome":    testSignalAsCleanup,
		"only a workflow with jobs is reconciled":     testParking,
		"a bad signal is refused and changes nothing": testBadSignals,
	})
}

func testSignalResult(f *flow) {
	f.submit("approve signal=0", "ship <approve")
	f.want("running: awaiting waiting")
	equal(f.T, "receipt", f.signal("approve", approval), Receipt{State: model.StepSucceeded})
	step := f.step("approve")
	if step.Sender != "ann" || time.Since(step.SignalledAt).Abs() > time.Minute || !step.Signal || step.JobID != "" {
		f.Errorf("got %+v", step)
	}
	run := f.start("ship")
	result, err := run.Result(f.Context(), "approve")
	testenv.Must(f.T, err)
	equal(f.T, "result", string(result), oddResult)
	f.end(run, model.EventSucceeded)
	f.want("succeeded: succeeded succeeded")
}

func testEarlySignal(f *flow) {
	f.submit("quote", "approve <quote signal=1", "veto <quote signal=0")
	equal(f.T, "receipt", f.signal("approve", approval), Receipt{State: model.StepWaiting})
	f.signal("veto", rejection)
	equal(f.T, "receipt of a repeat", f.signal("approve", approval), Receipt{State: model.StepWaiting, Repeated: true})
	f.wantLate("approve", rejection, model.EndedBySignal)
	f.fail("quote")
	f.want("failed: failed skipped skipped")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.succeed("quote")
	f.want("failed: succeeded succeeded failed")
	equal(f.T, "result", string(f.step("approve").Result), oddResult)
}

func testSignalBesideItsNeed(f *flow) {
	const pairs = 10
	var lines []string
	for i := range pairs {
		lines = append(lines, "job"+strconv.Itoa(i), "wait"+strconv.Itoa(i)+" signal=0 <job"+strconv.Itoa(i))
	}
	f.submit(lines...)
	for i := range pairs {
		run, sent := f.start("job"+strconv.Itoa(i)), make(chan error)
		go func() { sent <- errorOf(f.w.Signal(f.Context(), f.id, "wait"+strconv.Itoa(i), approval)) }()
		f.end(run, model.EventSucceeded)
		testenv.Must(f.T, <-sent)
	}
	f.want("succeeded:" + strings.Repeat(" succeeded", 2*pairs))
}

func testFirstEndWins(f *flow) {
	f.submit("yes signal=0", "no signal=0", "late signal=1", "open signal=0", "after <no signal=0", "later <open signal=0")
	f.signal("yes", approval)
	f.signal("no", rejection)
	f.pollUntil("late", model.StepFailed)
	before := f.step("yes")
	equal(f.T, "repeat", f.signal("yes", Signal{Result: approval.Result, Sender: "eve"}), Receipt{State: model.StepSucceeded, Repeated: true})
	equal(f.T, "repeated rejection", f.signal("no", rejection), Receipt{State: model.StepFailed, Repeated: true})
	late := f.wantLate("yes", Signal{Result: []byte("2")}, model.EndedBySignal)
	equal(f.T, "earlier signal", []any{late.Sender, late.SentAt}, []any{"ann", before.SignalledAt})
	f.wantLate("yes", rejection, model.EndedBySignal)
	wantError(f.T, f.wantLate("no", approval, model.EndedByRejection), tracking.ErrWrongState, `was rejected by "bob" at 20`)
	f.wantLate("no", Signal{Reject: "another reason"}, model.EndedByRejection)
	f.wantLate("late", approval, model.EndedByTimeout)
	f.wantLate("after", approval, model.EndedBySkip)
	testenv.Must(f.T, f.w.Cancel(f.Context(), f.id, false))
	f.wantLate("open", approval, model.EndedByCancellation)
	f.wantLate("later", approval, model.EndedByCancellation)
	f.want("cancelled: succeeded failed failed cancelled skipped skipped")
	equal(f.T, "step", f.step("yes"), before)
	equal(f.T, "reasons", []string{f.step("no").Reason, f.step("no").Error, f.step("late").Reason}, []string{model.ReasonRejected, rejection.Reject, model.ReasonTimedOut})
}

func testRacingEnds(f *flow) {
	winners := map[model.StepState]model.EndedBy{model.StepSucceeded: model.EndedBySignal, model.StepCancelled: model.EndedByCancellation, model.StepFailed: model.EndedByRejection}
	for round := range 8 {
		if round > 0 {
			f.remove()
		}
		f.submit("approve signal=60000", "other signal=0")
		var approved, rejected, timedOut, cancelled error
		racers := []func(){
			func() { approved = errorOf(f.w.Signal(f.Context(), f.id, "approve", approval)) },
			func() { rejected = errorOf(f.w.Signal(f.Context(), f.id, "approve", rejection)) },
			func() { timedOut = f.w.TimeOut(f.Context(), f.id, "approve") },
			func() { cancelled = f.w.Cancel(f.Context(), f.id, false) },
		}
		var racing sync.WaitGroup
		for i := range racers {
			racing.Go(racers[(i+round)%len(racers)])
		}
		racing.Wait()
		testenv.Must(f.T, errors.Join(timedOut, cancelled))
		step := f.step("approve")
		winner := winners[step.State]
		if step.Reason == model.ReasonTimedOut {
			winner = model.EndedByTimeout
		}
		for own, err := range map[model.EndedBy]error{model.EndedBySignal: approved, model.EndedByRejection: rejected} {
			late, isLate := errors.AsType[*SignalError](err)
			if (own == winner && err != nil) || (own != winner && (!isLate || late.EndedBy != winner)) {
				f.Fatalf("%s has won, and the sender of the %s has got %v", winner, own, err)
			}
		}
	}
}

func testTimeoutWithoutAHost(f *flow) {
	f.submit("approve signal=20", "remind <approve fallback")
	due := f.step("approve").TimeoutAt
	eventually(f.T, func() bool {
		h, err := f.w.Read.header(f.Context(), f.id)
		return err == nil && h.Now.After(due)
	})
	f.wantLate("approve", approval, model.EndedByTimeout)
	f.succeed("remind")
	f.want("succeeded: failed(handled) succeeded")
}

func testRetryWaitsAfresh(f *flow) {
	f.submit("approve signal=60000")
	f.signal("approve", rejection)
	equal(f.T, "error", f.want("failed: failed").Error, `step "approve" was rejected: `+rejection.Reject)
	for _, end := range []func() error{
		func() error { return f.w.TimeOut(f.Context(), f.id, "approve") },
		func() error { return f.w.Cancel(f.Context(), f.id, false) },
		func() error { return errorOf(f.w.Signal(f.Context(), f.id, "approve", approval)) },
	} {
		testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
		f.want("running: awaiting")
		step := f.step("approve")
		if step.Error+step.Reason+step.Sender != "" || !step.SignalledAt.IsZero() || step.TimeoutAt.Sub(step.StartedAt) != time.Minute {
			f.Fatalf("got %+v", step)
		}
		testenv.Must(f.T, end())
		eventually(f.T, func() bool { return f.step("approve").State != model.StepAwaiting })
	}
	f.want("succeeded: succeeded")
}

func testTimeout(f *flow) {
	f.submit("quote", "approve <quote signal=30", "ship <approve")
	equal(f.T, "timeout before the wait", f.step("approve").TimeoutAt, time.Time{})
	f.succeed("quote")
	f.pollUntil("approve", model.StepFailed)
	equal(f.T, "error", f.want("failed: succeeded failed skipped").Error, `step "approve" timed out: no signal came in time`)
	a, err := f.w.store.Poll(f.Context())
	testenv.Must(f.T, err)
	equal(f.T, "timers that are left", len(a.TimedOut), 0)
}

func testWorkflowTimeoutEndsAWait(f *flow) {
	steps := f.parse("approve signal=0", "remind <approve fallback")
	_, _, err := f.w.Submitter.Submit(f.Context(), Definition{ID: f.id, Timeout: 20 * time.Millisecond, Steps: steps})
	testenv.Must(f.T, err)
	f.pollUntil("approve", model.StepCancelled)
	f.want("failed: cancelled skipped")
	f.wantLate("approve", approval, model.EndedByTimeout)
}

func testOwnSignals(f *flow) {
	f.submit("legal signal=0", "finance signal=0", "sign <legal,finance")
	f.signal("legal", approval)
	f.signal("legal", approval)
	f.want("running: succeeded awaiting waiting")
	f.signal("finance", Signal{})
	f.want("running: succeeded succeeded queued")
	equal(f.T, "result", f.step("finance").Result, nil)
}

func testAddedSignalStep(f *flow) {
	f.submit("plan", "done <plan")
	run := f.start("plan")
	testenv.Must(f.T, run.Add(f.Context(), f.parse("early signal=0", "late signal=0")))
	f.signal("early", approval)
	f.end(run, model.EventSucceeded)
	f.want("running: succeeded waiting succeeded awaiting")
	f.signal("late", Signal{Sender: "a\nb"})
	described, err := f.start("done").Describe(f.Context(), f.job("done"))
	testenv.Must(f.T, err)
	equal(f.T, "need", string(rawjson.MemberMap(described.Meta.Get(needsMember))["late"]), "{\"state\":\"succeeded\",\"sender\":\"a\ufffdb\"}")
}

func testSignalAsCleanup(f *flow) {
	f.submit("charge", "confirm <charge failed signal=60000")
	f.fail("charge")
	f.want("running: failed awaiting")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.want("running: queued waiting")
	equal(f.T, "timeout", f.step("confirm").TimeoutAt, time.Time{})
	f.succeed("charge")
	f.want("succeeded: succeeded skipped")
}

func testParking(f *flow) {
	want := func(running, awaiting, active int) {
		f.Helper()
		var got []int
		for _, q := range []model.Listing{{State: model.Running, Limit: 9}, {Awaiting: true, Limit: 9}, {Active: true, Limit: 9}} {
			headers, counts, err := f.w.store.Headers(f.Context(), q)
			testenv.Must(f.T, err)
			got = append(got, len(headers))
			equal(f.T, "totals", []int{counts.ByState[model.Running], counts.Awaiting, counts.Parked}, []int{running, awaiting, running - active})
		}
		equal(f.T, "running, awaiting and active workflows", got, []int{running, awaiting, active})
	}
	f.submit("quote", "first signal=0", "second signal=0", "ship <first")
	want(1, 1, 1)
	f.succeed("quote")
	want(1, 1, 0)
	f.signal("first", rejection)
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	want(1, 1, 0)
	f.signal("first", approval)
	want(1, 1, 1)
	f.signal("second", approval)
	want(1, 0, 1)
	f.succeed("ship")
	want(0, 0, 0)
}

func testBadSignals(f *flow) {
	f.submit("job", "approve signal=0")
	largest := []byte(`"` + strings.Repeat("x", MaxResultSize-2) + `"`)
	send := func(id, name string, s Signal) error { return errorOf(f.w.Signal(f.Context(), id, name, s)) }
	wantError(f.T, send("other", "approve", approval), tracking.ErrNotFound, "other")
	wantError(f.T, send(f.id, "aprove", approval), tracking.ErrNotFound, "aprove")
	wantError(f.T, send(f.id, "job", approval), host.ErrInvalid, "runs a job")
	wantError(f.T, send(f.id, "approve", Signal{Result: []byte("{")}), host.ErrInvalid, "not valid JSON")
	wantError(f.T, send(f.id, "approve", Signal{Result: []byte("1"), Reject: "no"}), host.ErrInvalid, "not both")
	wantError(f.T, send(f.id, "approve", Signal{Reject: strings.Repeat("x", maxErrorBytes+1)}), host.ErrInvalid, "at most 1024 bytes")
	wantError(f.T, send(f.id, "approve", Signal{Result: append([]byte(" "), largest...)}), core.ErrTooLarge, "bytes")
	f.want("running: queued awaiting")
	f.signal("approve", Signal{Result: largest})
	equal(f.T, "size of the result", len(f.step("approve").Result), MaxResultSize)
}

func TestBadSignalStepsAndBranchesNameTheCause(t *testing.T) {
	t.Parallel()
	w, _ := open(t, state.NewMemoryBackend())
	const a = `"a": {"type": "t"}, `
	for steps, cause := range map[string]string{
		`"s": {"signal": {}, "type": "t"}`:                        "cannot have type",
		`"s": {"signal": {}, "process": "p"}`:                     "cannot have process",
		`"s": {"signal": {}, "payload": {}}`:                      "cannot have payload",
		`"s": {"signal": {}, "meta": {"a": 1}}`:                   "cannot have meta",
		`"s": {"signal": {}, "priority": 1}`:                      "cannot have priority",
		`"s": {"signal": {}, "delay_ms": 1}`:                      "cannot have delay_ms",
		`"s": {"signal": {}, "max_attempts": 1}`:                  "cannot have max_attempts",
		`"s": {"signal": null}`:                                   "or signal: {}",
		`"s": {"signal": true}`:                                   "signal must be an object",
		`"s": {"signal": {"timeout": 1}}`:                         `unknown field "timeout"`,
		`"s": {"signal": {"timeout_ms": "1d"}}`:                   "timeout_ms cannot be a JSON string",
		`"s": {"signal": {"timeout_ms": -1}}`:                     "between 0 and 10 years",
		`"s": {"signal": {"timeout_ms": 9223372036854775807}}`:    "between 0 and 10 years",
		`"s": {"signal": {"timeout_ms": 2592000000}}`:             "not less than the workflow's timeout",
		`"s": {"signal": [], "when": "often"}`:                    "any or first",
		`"s": {"type": "t", "when": "fallback"}`:                  "must need the steps whose failure it handles",
		`"s": {"type": "t", "when": "fallback", "needs": ["no"]}`: `"no" is not among them`,

		a + `"b": {"type": "t", "when": "fallback", "needs": ["a"]}, "s": {"type": "t", "needs": ["a", "b"]}`: "give it when: any",
	} {
		d, err := w.Submitter.Parse([]byte(`{"steps": {` + steps + `}}`))
		if err == nil {
			_, _, err = w.Submitter.Submit(t.Context(), d)
		}
		wantError(t, err, host.ErrInvalid, cause)
		wantError(t, err, host.ErrInvalid, `step "s"`)
	}
}

func signalStep(name string, timeout time.Duration, needs ...string) Step {
	return Step{Name: name, Needs: needs, Signal: &Wait{Timeout: timeout}}
}

func TestLongWaitIsNeitherLostNorStalledAndOutlastsAllHosts(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const day = 24 * time.Hour
		wantWaiting := func() {
			t.Helper()
			page, err := r.w.Read.List(r.ctx, model.Query{Awaiting: true})
			testenv.Must(t, err)
			equal(t, "awaiting and stalled workflows", []int{len(page.Workflows), page.Awaiting, page.Stalled}, []int{1, 1, 0})
			equal(t, "stall", page.Workflows[0].Stalled, "")
			equal(t, "stalls", len(r.w.Read.stalls(r.ctx)), 0)
			equal(t, "warnings", r.Log.Count("workflow.step_lost")+r.Log.Count("workflow.stalled"), 0)
		}
		r.submit("w", newStep("quote"), signalStep("approve", 7*day, "quote"), newStep("ship", "approve"))
		for range 2 {
			h := r.work(nothing)
			sim.Advance(time.Minute)
			wantWaiting()
			h.Stop()
			sim.Advance(3 * day)
			wantWaiting()
		}
		sim.Advance(time.Until(r.step("w", "approve").TimeoutAt) - 10*time.Second)
		r.work(nothing)
		r.wantState(9*time.Second, "w", model.Running)
		r.wantState(time.Second+pollInterval, "w", model.Failed)
		equal(t, "reason", r.step("w", "approve").Reason, model.ReasonTimedOut)
	})
}

func TestWaitingWorkflowsAddNoCallsAndAreListedWithTheRunningOnes(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		idleCalls := func() int64 {
			h := r.work(nothing)
			defer h.Stop()
			sim.Advance(time.Minute)
			return r.storeCalls(func() { sim.Advance(12 * time.Second) })
		}
		r.submit("ended")
		before := idleCalls()
		for i := range 2*model.MaxReconciledRuns + 1 {
			r.submit(strconv.Itoa(i), signalStep("approve", time.Hour))
		}
		equal(t, "calls of an idle host", idleCalls(), before)
		sim.Advance(time.Minute)
		a, err := r.w.store.Poll(r.ctx)
		testenv.Must(t, err)
		equal(t, "runs to reconcile", []any{a.MustReconcile, len(a.ToReconcile), a.ByState[model.Running]}, []any{true, 0, 2*model.MaxReconciledRuns + 1})

		r.submit("active", newStep("a"))
		r.submit("both", newStep("a"), signalStep("approve", 0))
		r.submit("parked", signalStep("approve", 0))
		page, err := r.w.Read.List(r.ctx, model.Query{State: model.Running, Limit: 4})
		testenv.Must(t, err)
		var ids []string
		for _, status := range page.Workflows {
			ids = append(ids, status.ID)
		}
		equal(t, "running", ids, []string{"parked", "both", "active", "400"})
		wantError(t, errorOf(r.w.Read.List(r.ctx, model.Query{State: model.Failed, Awaiting: true})), host.ErrInvalid, "awaiting")
	})
}

func TestManyWaitsOfOneWorkflowTimeOutInBoundedCalls(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		var steps []Step
		for i := range 3 * model.CallSteps {
			steps = append(steps, signalStep(strconv.Itoa(i), time.Minute))
		}
		r.submit("w", steps...)
		sim.Advance(2 * time.Minute)
		equal(t, "pause", r.pollOnce(r.w.store), 0)
		equal(t, "failed in one poll", r.status("w").Counts.Failed, model.CallSteps)
		r.work(nothing)
		r.wantState(time.Second, "w", model.Failed)
	})
}

func TestSignalSurvivesLostAndRepeatedReplies(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", signalStep("approve", 0), newStep("ship", "approve"))
		r.State.Down.Store(true)
		wantError(t, errorOf(r.w.Signal(r.ctx, "w", "approve", approval)), core.ErrUnavailable, "")
		r.State.Down.Store(false)
		r.State.Resends.Store(true)
		testenv.Must(t, errorOf(r.w.Signal(r.ctx, "w", "approve", approval)))
		r.State.Resends.Store(false)
		runs := 0
		r.work(func(context.Context, *core.Job) error {
			runs++
			return nil
		})
		r.wantState(2*tablestore.LeaseTime, "w", model.Succeeded)
		equal(t, "runs", runs, 1)
	})
}

func TestAWorkflowOfFormatVersion1GetsTheCurrentOneWithAStepOrASkip(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t).Client()
	w, broker := open(t, redisstate.New(server, "test", false))
	hashOf := func(f *flow) string {
		return "test:v1:{workflows}:run:" + server.HGet(t.Context(), "test:v1:{workflows}:ids", f.id).Val()
	}
	want := func(f *flow, version string) {
		t.Helper()
		equal(t, "version of "+f.id, server.HGet(t.Context(), hashOf(f), "version").Val(), version)
	}
	submitAsVersion1 := func(id string, lines ...string) *flow {
		f := &flow{T: t, w: w, broker: broker, id: id, jobs: map[string]*core.Job{}, published: map[string]int{}}
		broker.Purge("p", 0)
		f.submit(lines...)
		want(f, "3")
		testenv.Must(t, server.HSet(t.Context(), hashOf(f), "version", 1).Err())
		return f
	}

	f := submitAsVersion1("added", "a", "b <a always", "c <a failed")
	testenv.Must(t, f.start("a").Add(t.Context(), f.parse("d signal=0")))
	want(f, "3")

	f = submitAsVersion1("skip", "a", "b <a")
	run := f.start("a")
	testenv.Must(t, run.Skip(t.Context(), []string{"b"}))
	want(f, "1")
	f.end(run, model.EventSucceeded)
	want(f, "3")
}
