package simulation

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// replay publishes the latest dead letter of p again.
func (s *simulation) replay() {
	dead := s.p.Held("p").Dead
	job, err := deadops.Revive(dead[len(dead)-1].Job, time.Now())
	testenv.Must(s.T, err)
	s.p.Push("p", job.Append(nil))
}

func TestEveryWorkflowEnds(t *testing.T) {
	past := `"deadline":1700000000000`
	for member, want := range map[string]string{
		"m unregistered": `step "m" failed: unregistered jobType`, "m ok " + past: `step "m" expired`, "m discard": `step "m" was discarded: injected`,
	} {
		simulate(t, "a member is dropped: "+member, "", func(t *testing.T, s *simulation) {
			s.work()
			s.submit(member, "other ok", "done ok <m,other", "alert ok <m,other failed")
			ran := "alert other"
			if member == "m discard" {
				ran = "alert m other"
			}
			if status := s.after(soon, model.Failed, ran); !strings.HasPrefix(status.Error, want) {
				t.Errorf("got %q, want %q", status.Error, want)
			}
		})
	}
	simulate(t, "a retry runs a step that expired", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a ok " + past)
		s.after(soon, model.Failed, "")
		testenv.Must(t, s.workflows.Retry(t.Context(), "w"))
		s.after(soon, model.Succeeded, "a")
	})
	simulate(t, "a delayed job is cancelled, and then retried", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a ok 1m", "b ok <a")
		testenv.Must(t, s.jobs.Cancel(t.Context(), s.step("a").JobID))
		s.after(0, model.Failed, "")
		testenv.Must(t, s.jobs.Retry(t.Context(), s.step("a").JobID))
		s.after(2*time.Minute, model.Succeeded, "a b")
	})
	simulate(t, "a running job is cancelled", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a slow", "b ok <a")
		s.after(soon, model.Running, "a")
		testenv.Must(t, s.jobs.Cancel(t.Context(), s.step("a").JobID))
		if status := s.after(soon, model.Failed, ""); !strings.HasPrefix(status.Error, `step "a" was cancelled`) {
			t.Errorf("got %+v", status)
		}
	})
	simulate(t, "a rescheduled job is not cancelled", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a ok 10s", "b ok <a")
		testenv.Must(t, s.jobs.Reschedule(t.Context(), s.step("a").JobID, time.Now().Add(time.Minute)))
		s.after(50*time.Second, model.Running, "")
		s.after(20*time.Second, model.Succeeded, "a b")
	})
	simulate(t, "a broker refuses a step", "", func(t *testing.T, s *simulation) {
		s.q.Inject(drivertest.Fault{Op: drivertest.OpPublish, Err: fmt.Errorf("%w: too long", core.ErrTooLarge)})
		s.work()
		s.submit("a ok", "b ok <a q")
		s.after(soon, model.Failed, "a")
		if s.step("b").Reason != "not_published" {
			t.Errorf("got %+v", s.step("b"))
		}
	})
	simulate(t, "the timeout ends steps that never run", "", func(t *testing.T, s *simulation) {
		s.q.Pause("q")
		s.work()
		time.Sleep(time.Second) // its first poll finds no workflow
		_, _, err := s.workflows.Submitter.Submit(t.Context(), workflow.Definition{ID: "w", Timeout: time.Minute, Steps: s.steps("a ok q", "b ok <a always", "c ok <b always q")})
		testenv.Must(t, err)
		if status := s.after(time.Minute+soon, model.Running, "b"); !status.Stopping {
			t.Errorf("got %+v", status)
		}
		if status := s.after(time.Hour, model.Failed, ""); status.Error != "the workflow timed out after 1m0s" {
			t.Errorf("got %+v", status)
		}
	})
	simulate(t, "the store is empty after the retention", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a fail", "b ok <a")
		s.after(9*time.Minute, model.Failed, "a")
		s.ran(time.Minute+soon, "")
		if _, err := s.workflows.Read.Get(t.Context(), "w"); !errors.Is(err, tracking.ErrNotFound) || len(s.State.Snapshot()) > 0 {
			t.Errorf("%v, and the store has %v", err, s.State.Snapshot())
		}
		s.submit("a slow") // the old job must not count for the new workflow
		s.replay()
		s.after(soon, model.Running, "a")
		if dead := s.p.Held("p").Dead; len(dead) != 2 || !strings.Contains(dead[1].Error, `workflow "w" is not in the state store`) {
			t.Errorf("got %+v", dead)
		}
	})
}

func TestResume(t *testing.T) {
	for name, resume := range map[string]func(*simulation){
		"retry":  func(s *simulation) { testenv.Must(s.T, s.workflows.Retry(s.T.Context(), "w")) },
		"replay": (*simulation).replay,
	} {
		simulate(t, name, "idempotency: {}", func(t *testing.T, s *simulation) {
			s.work()
			s.submit("a ok", "b fail <a", "c ok <b", "clean ok <c always")
			s.after(soon, model.Failed, "a b clean")
			resume(s)
			s.after(soon, model.Failed, "b")
			s.fixed.Store(true)
			resume(s)
			if status := s.after(soon, model.Succeeded, "b c"); status.Error != "" || s.step("b").Error != "" {
				t.Errorf("got %+v", status)
			}
			s.replay()
			s.after(soon, model.Succeeded, "")
			if err := s.workflows.Retry(t.Context(), "w"); !errors.Is(err, tracking.ErrWrongState) {
				t.Errorf("a last retry: %v", err)
			}
		})
	}
	simulate(t, "a replay resumes only its own step", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a fail", "b fail 1s", "after-a ok <a", "after-b ok <b")
		s.after(soon, model.Failed, "a b")
		s.fixed.Store(true)
		s.replay()
		if status := s.after(soon, model.Failed, "after-b b"); status.FailedStep != "a" {
			t.Errorf("got %+v", status)
		}
	})
}

func TestCancel(t *testing.T) {
	graph := []string{"running slow", "delayed ok 1m", "next ok <running,delayed", "clean slow <next always"}
	simulate(t, "interrupts handlers and runs cleanup", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit(graph...)
		s.after(soon, model.Running, "running")
		testenv.Must(t, s.workflows.Cancel(t.Context(), "w", false))
		s.after(time.Second, model.Running, "clean")
		s.after(2*time.Minute, model.Cancelled, "")
		s.wantStates(model.StepCancelled, "running", "delayed")
		s.wantStates(model.StepSucceeded, "clean")
	})
	simulate(t, "with force, and a retry beside the old job", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit(graph...)
		s.after(soon, model.Running, "running")
		testenv.Must(t, s.workflows.Cancel(t.Context(), "w", true))
		s.after(0, model.Cancelled, "")
		s.after(20*time.Second, model.Cancelled, "")
		testenv.Must(t, s.workflows.Retry(t.Context(), "w"))
		s.after(50*time.Second, model.Running, "running")
		s.after(time.Minute, model.Succeeded, "clean delayed next")
	})
	simulate(t, "a replay does not undo it", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a fail", "b ok 1m")
		s.after(soon, model.Running, "a")
		testenv.Must(t, s.workflows.Cancel(t.Context(), "w", false))
		s.replay()
		s.after(soon, model.Cancelled, "")
	})
}

func TestFaults(t *testing.T) {
	simulate(t, "a member is delivered twice", "", func(_ *testing.T, s *simulation) {
		s.submit("m1 ok", "m2 slow", "done ok <m1,m2")
		first := s.p.Held("p").Ready[0]
		s.work()
		s.after(soon, model.Running, "m1 m2")
		s.p.Push("p", first)
		s.after(soon, model.Running, "")
		s.after(time.Minute, model.Succeeded, "done")
	})
	simulate(t, "a second copy waits for the first, and is then dropped", "", func(t *testing.T, s *simulation) {
		s.submit("m1 slow", "m2 ok 1m", "done ok <m1,m2")
		s.p.Push("p", s.p.Held("p").Ready[0])
		s.work()
		s.work()
		s.after(30*time.Second, model.Running, "m1")
		s.after(time.Minute, model.Succeeded, "done m2")
		if held := s.p.Held("p"); held.Waiting()+len(held.Dead) > 0 {
			t.Errorf("the broker has %+v", held)
		}
	})
	simulate(t, "emptying a copy of a step that has succeeded changes nothing", "", func(t *testing.T, s *simulation) {
		s.submit("a ok", "b ok <a q 1m")
		first := s.p.Held("p").Ready[0]
		s.work()
		s.after(soon, model.Running, "a")
		s.p.Pause("p")
		s.p.Push("p", first)
		_, err := manage.Empty(t.Context(), s.client.ForManage(), "p", tracking.ActionOptions{})
		testenv.Must(t, err)
		s.after(time.Minute, model.Succeeded, "b")
		s.wantStates(model.StepSucceeded, "a")
	})
	simulate(t, "a dead step that is delivered again stays a dead letter", "", func(t *testing.T, s *simulation) {
		s.submit("a fail")
		first := s.p.Held("p").Ready[0]
		s.work()
		s.after(soon, model.Failed, "a")
		s.p.Push("p", first)
		s.after(soon, model.Failed, "")
		if len(s.p.Held("p").Dead) != 2 {
			t.Errorf("the broker has %+v", s.p.Held("p"))
		}
	})
	simulate(t, "a host completes the release of a client", "", func(_ *testing.T, s *simulation) {
		restore := s.p.Inject(drivertest.Fault{Op: drivertest.OpPublish, Err: errInjected})
		s.submit("a ok", "b ok q")
		s.work()
		s.after(time.Minute, model.Running, "b")
		restore()
		s.after(3*time.Second, model.Succeeded, "a")
	})
	simulate(t, "the reply that releases a step is lost", "", func(_ *testing.T, s *simulation) {
		var lost atomic.Bool
		resultOfA := regexp.MustCompile(`(r1|Result):"a"`) // a field on Redis, or a column
		s.State.Intercept(func(_ context.Context, _ []state.Call, apply func() error) error {
			err := apply()
			hasResult := resultOfA.MatchString(fmt.Sprint(s.State.Snapshot()))
			if hasResult && !lost.Swap(true) {
				return errInjected
			}
			return err
		})
		s.work()
		s.submit("a ok", "b ok <a")
		s.after(15*time.Second+soon, model.Succeeded, "a b")
		if !lost.Load() {
			s.T.Error("no reply was lost")
		}
	})
	for _, name := range []string{"down", "hanging"} {
		simulate(t, "steps wait while the store is "+name, "", func(t *testing.T, s *simulation) {
			outage := &s.State.Down
			if name == "hanging" {
				outage = &s.State.Hangs
			}
			service, _ := s.work()
			s.submit("a slow", "late ok 5s", "b ok <a")
			s.after(soon, model.Running, "a")
			outage.Store(true)
			s.ran(time.Minute, "")
			testenv.Must(t, errors.Join(s.client.Publishers.Publish(t.Context(), "p", []core.Outgoing{{Job: &core.Job{ID: "plain", Type: "do.ok"}}})...))
			s.ran(time.Millisecond, "plain")
			if held := s.p.Held("p"); held.Waiting() != 2 || isReady(service) {
				t.Errorf("ready: %t, and the broker has %v", isReady(service), held.IDs())
			}
			outage.Store(false)
			s.after(10*time.Second, model.Succeeded, "b late")
			if !isReady(service) || s.step("late").Attempt != 1 {
				t.Errorf("ready: %t; %+v", isReady(service), s.step("late"))
			}
		}, wired.Named("fleet")...)
	}
	simulate(t, "other jobs go on when every slot's step has finished in an outage", "concurrency: 2", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a slow", "b slow", "c ok", "d ok")
		s.after(soon, model.Running, "a b")
		s.State.Down.Store(true)
		testenv.Must(t, errors.Join(s.client.Publishers.Publish(t.Context(), "p", []core.Outgoing{{Job: &core.Job{ID: "plain", Type: "do.ok"}}})...))
		s.ran(15*time.Second, "plain")
		s.State.Down.Store(false)
		s.after(10*time.Second, model.Succeeded, "c d")
	}, wired.Named("fleet")...)
	simulate(t, "a shutdown during an outage requeues a finished step", "idempotency: {}", func(t *testing.T, s *simulation) {
		_, stop := s.work()
		s.submit("a slow", "b ok <a")
		s.after(soon, model.Running, "a")
		s.State.Down.Store(true)
		time.Sleep(20 * time.Second)
		stop()
		if len(s.p.Held("p").Ready) != 1 {
			t.Errorf("the broker has %+v", s.p.Held("p"))
		}
		s.State.Down.Store(false)
		s.work()
		s.after(time.Minute, model.Succeeded, "a b")
		s.wantResult("a", "a")
	})
	simulate(t, "idempotency has done a step's work", "idempotency: {}", func(_ *testing.T, s *simulation) {
		s.work()
		s.submit(`a ok "idempotencyKey":"k"`, `b ok <a "idempotencyKey":"k"`, "c ok <b")
		s.after(soon, model.Succeeded, "a c")
	})
}

func isReady(service *wiring.Service) bool {
	for _, status := range service.Runner.Host().Manager().Status() {
		if !status.Ready {
			return false
		}
	}
	return true
}
