package workflow

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestSubmitKeepsTheClassOfEachError(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		_, _, err := r.w.Submitter.Submit(r.ctx, Definition{Timeout: time.Microsecond})
		wantError(t, err, host.ErrInvalid, "between 1 ms and 10 years")
		_, _, err = r.w.Submitter.Submit(r.ctx, Definition{Steps: []Step{newStep("a").in("unknown")}})
		wantError(t, err, host.ErrUnknownProcess, `step "a"`)
		equal(t, "also invalid", errors.Is(err, host.ErrInvalid), false)
	})
}

func TestDocumentErrorsSayWhatIsWrong(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		var meta []string
		for i := range maxMetaMembers + 1 {
			meta = append(meta, fmt.Sprintf(`"m%d":1`, i))
		}
		for text, document := range map[string]string{
			"ends before the closing brace": `{"steps":{`,
			"more than 100 members":         `{"steps":{"a":{"type":"t","meta":{` + strings.Join(meta, ",") + `}}}}`,
		} {
			wantError(t, errorOf(r.w.Submitter.Parse([]byte(document))), host.ErrInvalid, text)
		}
	})
}

func TestOutcomeReleasesAllDependantsWithoutAHost(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		steps := []Step{newStep("first")}
		for i := range 3 * model.CallSteps {
			steps = append(steps, newStep(strconv.Itoa(i), "first"))
		}
		r.submit("w", steps...)
		r.end(model.EventSucceeded, "")
		equal(t, "published", r.broker.Held("p").Waiting(), 3*model.CallSteps)
	})
}

func TestAFinishingClientLeavesItsPublishesToTheHosts(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.w.driver.closed = true
		began := time.Now()
		_, _, err := r.w.Submitter.Submit(r.ctx, Definition{ID: "w", Steps: fanOut(3 * model.CallSteps)})
		testenv.Must(t, err)
		equal(t, "wait", time.Since(began), 0)
		equal(t, "all steps are released", r.status("w").Counts.Queued == 3*model.CallSteps, false)
	})
}

func TestPublishThatEndsDuringCloseIsStillConfirmed(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"), newStep("b", "a"))
		r.broker.Inject(drivertest.Fault{Op: drivertest.OpPublish, Stall: closeWait / 2})
		r.end(model.EventSucceeded, "")
		testenv.Must(t, r.w.driver.finish(r.ctx))
		testenv.Must(t, r.w.Stores.Writer().Close(r.ctx))
		unpublished, err := r.w.store.Unpublished(r.ctx, map[string]int{"p": 1})
		testenv.Must(t, err)
		equal(t, "unconfirmed", unpublished["p"].Size, 0)
	})
}

func TestEachSeriesOfFailedPublishesIsLoggedOnceAndPausesTheNext(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for series := range 2 {
			restore := r.broker.Inject(drivertest.Fault{Op: drivertest.OpPublish, Err: sim.ErrInjected})
			r.submit("", newStep("a"))
			r.submit("", newStep("a"))
			equal(t, "warnings", r.Log.Count("workflow.publish_failed"), series+1)
			equal(t, "limits", r.w.driver.publishLimits(), map[string]int{"p": 0, "q": model.CallSteps})
			restore()
			r.submit("", newStep("a"))
		}
	})
}

func TestOnlyHostsLogTheEndOfAWorkflow(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("client")
		r.connect(host.RoleHost)
		r.submit("host")
		equal(t, "lines", []int{r.Log.Count("workflow.finished"), r.Log.Count("workflow.finished", "workflowId=host")}, []int{1, 1})
	})
}

func TestOutageIsLoggedOnce(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.State.Down.Store(true)
		for range 2 {
			wantError(t, errorOf(r.w.Read.Get(r.ctx, "w")), core.ErrUnavailable, "")
		}
		equal(t, "lines", r.Log.Count("workflows.unavailable"), 1)
	})
}

func TestCallsRememberTheKeysOfProcesses(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"), newStep("b", "a"), newStep("c", "b"))
		r.end(model.EventSucceeded, "")
		equal(t, "calls for an outcome and a confirmation", r.storeCalls(func() { r.end(model.EventSucceeded, "") }), 2)
	})
}

func TestDeadLettersAreSearchedOnlyForLostStepsAndNotForEachOne(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.submit("w", newStep("a"))
		equal(t, "searches", len(r.w.driver.dead), 0)
		lost := []model.Released{{Lost: true}}
		r.w.driver.failDeadLettered("p", lost)
		first := r.w.driver.dead["p"].searched
		time.Sleep(deadSearchLifetime / 2)
		r.w.driver.failDeadLettered("p", lost)
		equal(t, "time of the search", r.w.driver.dead["p"].searched, first)
	})
}

func TestLostStepWithADeadLetterFailsInsteadOfRunningAgain(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		var letters sim.DeadLetters
		open := func(*config.Process) (host.DeadLetterStore, error) { return &letters, nil }
		r.Features = append(r.Features, func(*sim.Service) (host.Attachment, error) { return host.Attachment{DeadLetters: open}, nil })
		r.connect(host.RoleClient)
		r.submit("w", newStep("dead"), newStep("lost"))
		jobs := r.take()
		letters.Store(r.ctx, []*core.DeadRecord{{Job: jobs[0], Reason: "expired", At: time.Now()}})

		lost := []model.Released{{JobRef: jobRefOf(jobs[0]), Lost: true}, {JobRef: jobRefOf(jobs[1]), Lost: true}}
		want := []model.Released{lost[1]}
		equal(t, "steps to publish", r.w.driver.failDeadLettered("p", lost), want)
		equal(t, "reason", r.step("w", "dead").Reason, "expired")
	})
}
