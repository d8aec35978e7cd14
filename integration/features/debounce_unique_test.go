package features

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const untilFinished = `"uniqueKey":"k","uniqueUntil":"finished"`

// owner checks which job has the key of the latest type. If want is "", the check takes the key itself.
func (s *debounceSimulation) owner(want string) {
	s.T.Helper()
	probe := s.job("probe", untilFinished)
	probe.Delay = time.Hour
	got, err := "", s.send(probe)
	if duplicate, ok := errors.AsType[*unique.DuplicateError](err); ok {
		got, err = duplicate.JobID, nil
	}
	testenv.Must(s.T, err)
	if got != want {
		s.T.Fatalf("the key belongs to %q, want %q", got, want)
	}
}

func TestUniqueKeyIsFreed(t *testing.T) {
	for _, jobType := range []string{"ok", "fail", "discard"} {
		simulateDebounce(t, "after "+jobType, "unique: {until: finished}", func(_ *testing.T, s *debounceSimulation) {
			s.publish(`"uniqueKey":"k"`, "a:"+jobType)
			time.Sleep(2 * time.Hour) // more than the window
			s.owner("a")
			s.work()
			s.after(time.Second, "a")
			s.owner("")
		})
	}
	simulateDebounce(t, "when the job expires", "", func(_ *testing.T, s *debounceSimulation) {
		s.publish(fmt.Sprint(untilFinished, `,"deadline":`, time.Now().UnixMilli()), "a")
		time.Sleep(time.Second)
		s.work()
		s.after(time.Second)
		s.owner("")
	})
	simulateDebounce(t, "once by a cancellation", "", func(t *testing.T, s *debounceSimulation) {
		s.publish(untilFinished, "a")
		testenv.Must(t, s.jobs.Cancel(t.Context(), "a"))
		s.owner("")
		s.work()
		s.after(time.Second)
		s.owner("probe")
	})
	simulateDebounce(t, "by a job that finishes before its publisher commits", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.confirming = func() { s.after(3*state.LeaseTime, "a") }
		s.publish(untilFinished, "a")
		s.owner("")
	})
	simulateDebounce(t, "after an outage at completion", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(untilFinished, "a:slow")
		s.State.Down.Store(true)
		s.after(time.Minute, "a")
		s.State.Down.Store(false)
		time.Sleep(state.LeaseTime)
		s.owner("")
	})
	simulateDebounce(t, "a day after the due time of a job that never arrives", "", func(t *testing.T, s *debounceSimulation) {
		job := s.job("a", untilFinished)
		job.Delay = 2 * time.Hour
		testenv.Must(t, s.send(job))
		time.Sleep(25 * time.Hour)
		s.owner("a")
		time.Sleep(2 * time.Hour)
		s.owner("")
	})
}

func TestUniqueKeyIsKept(t *testing.T) {
	for _, jobType := range []string{"retry", "defer"} {
		simulateDebounce(t, "and extended by a "+jobType, "", func(_ *testing.T, s *debounceSimulation) {
			s.work()
			s.publish(untilFinished+`,"uniqueForMs":10000`, "a:"+jobType)
			s.after(50*time.Second, "a")
			s.owner("a")
			s.after(11*time.Second, "a", "a")
			s.owner("")
		})
	}
	simulateDebounce(t, "and extended by a retry before its publisher commits", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.confirming = func() { s.after(time.Second, "a") }
		s.publish(untilFinished+`,"uniqueForMs":10000`, "a:retry")
		s.after(50*time.Second, "a")
		s.owner("a")
	})
	simulateDebounce(t, "and extended for a new delay", "", func(t *testing.T, s *debounceSimulation) {
		job := s.job("a", untilFinished)
		testenv.Must(t, s.send(job))
		testenv.Must(t, sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Reschedule, Place: host.InRecords, Process: "p"}, 10*time.Hour, job.Job))
		time.Sleep(30 * time.Hour)
		s.owner("a")
	})
	simulateDebounce(t, "when a replaced copy is dropped", "", func(t *testing.T, s *debounceSimulation) {
		s.work()
		job := s.job("a:slow", untilFinished)
		job.Delay = 2 * time.Second
		testenv.Must(t, s.send(job))
		testenv.Must(t, s.jobs.Retry(t.Context(), "a"))
		s.after(5*time.Second, "a")
		s.owner("a")
		s.after(6*time.Second, "a")
		s.owner("")
	})
	simulateDebounce(t, "when another job with its id finishes", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(untilFinished, "a")
		s.after(time.Second, "a")
		delayed := s.job("a", untilFinished)
		delayed.Delay = time.Hour
		testenv.Must(s.T, s.send(delayed))
		s.broker.Push("p", s.job("a", untilFinished+`,"uniqueOwner":"t:earlier@p"`).Job.Append(nil))
		s.after(time.Second, "a", "a")
		s.owner("a")
	})
	simulateDebounce(t, "by a job that asks for a window", "unique: {until: finished}", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(`"uniqueKey":"k","uniqueUntil":"window"`, "a")
		s.after(time.Minute, "a")
		s.owner("a")
	})
}

func TestUniqueKeyFollowsItsQueue(t *testing.T) {
	simulateDebounce(t, "it is freed when its job is gone from an idle queue", "", func(_ *testing.T, s *debounceSimulation) {
		s.publish(untilFinished, "a")
		s.broker.Purge("p", 0)
		s.work()
		s.after(time.Minute)
		s.owner("")
	})
	simulateDebounce(t, "it is kept while its job waits in a paused queue", "", func(_ *testing.T, s *debounceSimulation) {
		s.broker.Pause("p")
		s.publish(untilFinished, "a")
		s.work()
		s.after(10 * time.Minute)
		s.owner("a")
	})
	simulateDebounce(t, "it is kept while its job is delayed or waits for a retry", "", func(t *testing.T, s *debounceSimulation) {
		delayed := s.job("a:retry", untilFinished)
		delayed.Delay = 5 * time.Minute
		testenv.Must(t, s.send(delayed))
		s.work()
		s.after(4 * time.Minute)
		s.owner("a")
		s.after(115*time.Second, "a")
		s.owner("a")
	})
}

func TestUniqueKeyOutlivesNoJobAfterAStoreFault(t *testing.T) {
	simulateDebounce(t, "a publisher could not list it", "", func(t *testing.T, s *debounceSimulation) {
		s.State.Intercept(func(_ context.Context, calls []state.Call, apply func() error) error {
			if slices.Contains(calls[0].Args, "set") {
				return sim.ErrInjected
			}
			return apply()
		})
		err := s.send(s.job("a", untilFinished))
		if !errors.Is(err, sim.ErrInjected) || s.broker.Held("p").Waiting() > 0 {
			t.Errorf("the publish returned %v, and has stored %v", err, s.broker.Held("p").IDs())
		}
		s.State.Intercept(nil)
		s.owner("")
	})
	for name, end := range map[string]func(*debounceSimulation){"finished": func(*debounceSimulation) {}, "purged": func(s *debounceSimulation) { s.broker.Purge("p", 0) }} {
		simulateDebounce(t, "a failover undid the freeing for a job that was "+name, "", func(_ *testing.T, s *debounceSimulation) {
			s.publish(untilFinished, "a")
			restore := s.State.Backup()
			s.State.Intercept(func(_ context.Context, calls []state.Call, apply func() error) error {
				if slices.Contains(calls[0].Args, "remove") {
					s.State.Intercept(nil)
					restore()
				}
				return apply()
			})
			end(s)
			s.work()
			sim.Advance(time.Minute)
			s.owner("")
		})
	}
}
