package simulation

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/ops/move"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/tracking"
)

func TestLostStepsArePublishedAgain(t *testing.T) {
	simulate(t, "the store returns to a time before a step was released", "", func(_ *testing.T, s *simulation) {
		s.work()
		s.submit("a slow", "b ok <a 30s")
		s.after(soon, model.Running, "a")
		restore := s.State.Backup()
		s.after(20*time.Second, model.Running, "")
		restore()
		s.after(2*time.Minute, model.Succeeded, "a b")
	}, wired.Named("fleet")...)
	simulate(t, "a plain cancel ends a workflow whose running step no worker has", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a slow", "b ok <a")
		s.after(soon, model.Running, "a")
		restore := s.State.Backup()
		s.after(20*time.Second, model.Succeeded, "b")
		restore()
		testenv.Must(t, s.workflows.Cancel(t.Context(), "w", false))
		s.after(time.Minute, model.Cancelled, "")
	}, wired.Named("fleet")...)
	simulate(t, "a workflow that the store loses while its step runs is logged", "", func(_ *testing.T, s *simulation) {
		s.work()
		restore := s.State.Backup()
		s.submit("a slow", "b ok <a")
		s.after(soon, model.Running, "a")
		restore()
		s.ran(time.Minute, "")
		s.wantLog("workflow.missing", "workflowId=w ")
	}, wired.Named("fleet")...)
	simulate(t, "the queue is purged", "", func(_ *testing.T, s *simulation) {
		s.submit("a ok", "b ok <a")
		s.p.Purge("p", 0)
		s.work()
		s.after(30*time.Second, model.Succeeded, "a b")
		s.wantLog("workflow.step_lost", "process=p")
	}, wired.Named("fleet")...)
	simulate(t, "a lost retry keeps its attempt and its time", "", func(t *testing.T, s *simulation) {
		s.reconfigure("base_delay: 10s", "base_delay: 5m", "transport: p", "transport: q") // the broker p counts attempts itself
		s.work()
		s.submit("a retry")
		s.after(soon, model.Running, "a")
		s.q.Purge("p", 0)
		s.after(4*time.Minute, model.Running, "")
		s.after(2*time.Minute, model.Succeeded, "a")
		if step := s.step("a"); step.Attempt != 2 {
			t.Errorf("got %+v", step)
		}
	}, wired.Named("fleet")...)
	simulate(t, "a step that is lost every time fails with the cause", "", func(t *testing.T, s *simulation) {
		s.p.Pause("p")
		s.work()
		s.submit("a ok", "b ok <a", "alert ok <b failed q")
		dropped := 0
		for range 120 {
			dropped += len(s.p.Purge("p", 0))
			time.Sleep(time.Second)
		}
		status := s.after(0, model.Failed, "alert")
		if dropped != 4 || s.step("a").Reason != "lost" || !strings.Contains(status.Error, "published 4 times") {
			t.Errorf("the broker dropped %d jobs; got %+v", dropped, status)
		}
		s.p.Resume("p")
		testenv.Must(t, s.workflows.Retry(t.Context(), "w"))
		s.after(soon, model.Succeeded, "a b")
	}, wired.Named("fleet")...)
}

func TestWaitingIsNoLoss(t *testing.T) {
	published := func(s *simulation, want int) {
		s.T.Helper()
		if held := s.p.Held("p"); held.Waiting() != want || strings.Contains(s.Log.String(), "step_lost") {
			s.T.Errorf("the broker has %d jobs, want %d:\n%s", held.Waiting(), want, s.Log.String())
		}
	}
	simulate(t, "a backlog", "concurrency: 1\n    handler_timeout: 1h", func(_ *testing.T, s *simulation) {
		s.work()
		s.submit(append([]string{"first long"}, numbered(100, "s# ok")...)...)
		s.after(9*time.Minute, model.Running, "first")
		published(s, 101)
	}, wired.Named("fleet")...)
	simulate(t, "a pause", "", func(t *testing.T, s *simulation) {
		s.work()
		_, err := s.client.Fleet.Pause(t.Context(), "p")
		testenv.Must(t, err)
		time.Sleep(10 * time.Second)
		s.submit("a ok")
		if status := s.after(10*time.Minute, model.Running, ""); status.Stalled != "" {
			t.Errorf("got %+v", status)
		}
		published(s, 1)
	}, wired.Named("fleet")...)
	simulate(t, "a step that runs for many leases, beside an idle host", "handler_timeout: 1h", func(_ *testing.T, s *simulation) {
		s.work()
		s.work()
		s.submit("a long")
		s.after(9*time.Minute, model.Running, "a")
		published(s, 1)
		s.after(2*time.Minute, model.Succeeded, "")
	}, wired.Named("fleet")...)
	simulate(t, "a broker that cannot be inspected", "", func(_ *testing.T, s *simulation) {
		s.p.Pause("p")
		s.p.Inject(drivertest.Fault{Op: drivertest.OpInspect, Err: errInjected})
		s.work()
		s.submit("a ok")
		s.after(10*time.Minute, model.Running, "")
		published(s, 1)
	}, wired.Named("fleet")...)
}

// renameP gives the process p the name r. It keeps its queue.
var renameP = []string{"\n  p:\n", "\n  r:\n"}

func TestStalledWorkflows(t *testing.T) {
	stall := func(t *testing.T, s *simulation) {
		s.submit("a ok", "b ok <a", "c ok <b q")
		s.reconfigure(renameP...)
		s.work()
		status := s.after(time.Minute, model.Running, "a")
		page, err := s.workflows.Read.List(t.Context(), model.Query{Stalled: true})
		testenv.Must(t, err)
		if status.StalledProcess != "p" || page.Stalled != 1 || len(page.Workflows) != 1 {
			t.Fatalf("got %+v in %+v", status, page)
		}
		s.wantLog("workflow.stalled", "process=p", "reassign --from=p")
		if stalls := s.client.Features.Stalls(t.Context()); len(stalls) != 1 || stalls[0].Process != "p" {
			t.Errorf("got %+v", stalls)
		}
	}
	simulate(t, "a retry continues under the new name", "", func(t *testing.T, s *simulation) {
		stall(t, s)
		if err := s.workflows.Retry(t.Context(), "w"); !errors.Is(err, tracking.ErrWrongState) || !strings.Contains(err.Error(), "new name") {
			t.Errorf("without a name: %v", err)
		}
		testenv.Must(t, s.workflows.RetryWith(t.Context(), "w", workflow.RetryOptions{Process: "r"}))
		s.after(soon, model.Succeeded, "b c")
	}, wired.Named("fleet")...)
	simulate(t, "all workflows are reassigned", "", func(t *testing.T, s *simulation) {
		stall(t, s)
		for _, want := range []int{1, 0} {
			if changed, err := s.workflows.Reassign(t.Context(), "p", "r"); err != nil || changed != want {
				t.Errorf("changed %d, want %d: %v", changed, want, err)
			}
		}
		s.after(soon, model.Succeeded, "b c")
		if stalls := s.client.Features.Stalls(t.Context()); len(stalls) > 0 {
			t.Errorf("got %+v", stalls)
		}
	}, wired.Named("fleet")...)
	simulate(t, "a host with the old name returns", "", func(t *testing.T, s *simulation) {
		stall(t, s)
		s.reconfigure()
		s.work()
		s.after(30*time.Second, model.Succeeded, "b c")
	}, wired.Named("fleet")...)
	simulate(t, "a workflow that failed under the old name needs the new one", "", func(t *testing.T, s *simulation) {
		_, stop := s.work()
		s.submit("a fail", "b ok <a")
		s.after(soon, model.Failed, "a")
		stop()
		s.fixed.Store(true)
		s.reconfigure(renameP...)
		s.work()
		time.Sleep(time.Minute)
		for cause, opts := range map[string]workflow.RetryOptions{"new name": {}, `no step of process "typo"`: {Process: "r", OldProcess: "typo"}} {
			if err := s.workflows.RetryWith(t.Context(), "w", opts); err == nil || !strings.Contains(err.Error(), cause) {
				t.Errorf("%+v: %v", opts, err)
			}
		}
		testenv.Must(t, s.workflows.RetryWith(t.Context(), "w", workflow.RetryOptions{Process: "r"}))
		s.after(soon, model.Succeeded, "a b")
	}, wired.Named("fleet")...)
	simulate(t, "a reassigned step and its record leave the old process", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a ok 1m")
		time.Sleep(30 * time.Second)
		_, err := s.workflows.Reassign(t.Context(), "p", "q")
		testenv.Must(t, err)
		s.q.Pause("q")
		if record, err := s.jobs.Get(t.Context(), s.step("a").JobID); err != nil || record.Process != "q" || record.State != tracking.StateDelayed {
			t.Errorf("the record is %+v: %v", record, err)
		}
		testenv.Must(t, s.jobs.In("q").Reschedule(t.Context(), s.step("a").JobID, time.Now().Add(time.Minute)))
		s.after(2*time.Minute, model.Running, "")
		s.q.Resume("q")
		s.after(soon, model.Succeeded, "a")
	}, wired.Named("fleet")...)
	simulate(t, "no host is running", "", func(t *testing.T, s *simulation) {
		s.submit("a ok")
		if status := s.after(time.Minute, model.Running, ""); status.Stalled != "no host is running" {
			t.Errorf("got %+v", status)
		}
		s.work()
		s.after(soon, model.Succeeded, "a")
	}, wired.Named("fleet")...)
	simulate(t, "a moved step waits in its new queue", "", func(t *testing.T, s *simulation) {
		s.submit("a ok", "b ok <a")
		s.q.Pause("q")
		_, err := move.Run(t.Context(), s.client.ForMove(), "p", "q", move.Options{})
		testenv.Must(t, err)
		s.work()
		s.after(2*time.Minute, model.Running, "")
		s.q.Resume("q")
		s.after(soon, model.Succeeded, "a b")
	}, wired.Named("fleet")...)
}

func TestFinishedWorkflowsCanBeRemoved(t *testing.T) {
	simulate(t, "one or all", "", func(t *testing.T, s *simulation) {
		s.submit("a ok")
		if err := s.workflows.Remove(t.Context(), "w"); !errors.Is(err, tracking.ErrWrongState) {
			t.Errorf("a running workflow: %v", err)
		}
		s.work()
		s.after(time.Minute, model.Succeeded, "a")
		for _, c := range []struct {
			state  model.State
			minAge time.Duration
			dryRun bool
			want   int
		}{{model.Failed, 0, false, 0}, {model.Succeeded, 2 * time.Minute, false, 0}, {model.Succeeded, 0, true, 1}, {model.Succeeded, time.Second, false, 1}} {
			removed := 0
			err := s.workflows.Read.EachEnded(t.Context(), c.state, c.minAge, func(ids []string) error {
				removed += len(ids)
				if c.dryRun || len(ids) == 0 {
					return nil
				}
				return s.workflows.Remove(t.Context(), ids[0])
			})
			if err != nil || removed != c.want {
				t.Errorf("%+v: removed %d: %v", c, removed, err)
			}
		}
		time.Sleep(soon)
		if keys := s.State.Snapshot(); len(keys) > 0 {
			t.Errorf("the store has %v", keys)
		}
	})
}
