package schedule

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// expectState requires the same state of a schedule from Get, List, Unhealthy and the metric.
func expectState(t *testing.T, s *sim.Service, name string, want schedule.State) schedule.Status {
	t.Helper()
	status, err := sim.Part[*Feature](s).Get(t.Context(), name)
	testenv.Must(t, err)
	page, err := sim.Part[*Feature](s).List(t.Context(), schedule.Query{Text: name})
	testenv.Must(t, err)
	if status.State != want || page.Schedules[0].State != want {
		t.Fatalf("%s is %s, and %s in the list; want %s: %+v", name, status.State, page.Schedules[0].State, want, status)
	}
	unhealthy, _, err := sim.Part[*Feature](s).Unhealthy(t.Context())
	testenv.Must(t, err)
	listed := slices.ContainsFunc(unhealthy, func(other schedule.Status) bool { return other.Name == name && other.State == want })
	counted := (&metrics{feature: sim.Part[*Feature](s)}).count()[want] > 0
	if wanted := want == schedule.StateOverdue || want == schedule.StateFailing; listed != wanted || counted != wanted {
		t.Fatalf("%s is %s, but listed as unhealthy: %t, counted: %t", name, want, listed, counted)
	}
	return status
}

func TestScheduleOfTheConfigWithoutAHostIsNotActive(t *testing.T) {
	for _, missed := range []schedule.Missed{schedule.MissedLatest, schedule.MissedSkip, schedule.MissedAll} {
		t.Run(string(missed), func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				hourly := withSchedule(schedule.Schedule{Name: "s", Every: time.Hour, Process: "a", Type: "t", Missed: missed})
				operator := s.open(hourly)
				expectState(t, operator, "s", schedule.StateFailing)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				testenv.Must(t, runAll(ctx, sim.Part[*Feature](operator), operator.Config().Schedules))
				sim.Advance(time.Hour)
				expectState(t, operator, "s", schedule.StateActive)
				sim.Advance(time.Second)
				if next := expectState(t, operator, "s", schedule.StateOverdue).NextRun; time.Since(next) != 61*time.Second {
					t.Errorf("the next run is %s, want the tick that is late", next)
				}
				s.start(1, hourly)
				sim.Advance(time.Second)
				expectState(t, operator, "s", schedule.StateActive)
			})
		})
	}
}

func TestTicksDuringAPauseAreNotOverdue(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		hourly := withSchedule(schedule.Schedule{Name: "s", Every: time.Hour, Process: "a", Type: "t"})
		operator := s.open(hourly)
		s.start(1, hourly)
		_, err := sim.Part[*Feature](operator).SetPaused(t.Context(), "s", true)
		testenv.Must(t, err)
		sim.Advance(90 * time.Minute)
		expectState(t, operator, "s", schedule.StatePaused)
		_, err = sim.Part[*Feature](operator).SetPaused(t.Context(), "s", false)
		testenv.Must(t, err)
		expectState(t, operator, "s", schedule.StateActive)
		s.State.Down.Store(true)
		page, err := sim.Part[*Feature](operator).List(t.Context(), schedule.Query{})
		if err == nil || page.Schedules[0].State != schedule.StateUnknown {
			t.Errorf("without the store: %+v, %v", page, err)
		}
	})
}

func TestSchedulesFailWhileTheirBrokerIsDown(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		var down atomic.Bool
		s.beforeSend = func(context.Context, string) error {
			if down.Load() {
				return errors.New("connection refused")
			}
			return nil
		}
		often := withSchedule(schedule.Schedule{Name: "config", Every: 10 * time.Second, Process: "a", Type: "t", Missed: schedule.MissedSkip})
		operator := s.open(often)
		s.save(schedule.Schedule{Name: "runtime", Every: 10 * time.Second, Process: "b"})
		s.start(2, often)
		for _, step := range []struct {
			down bool
			wait time.Duration
			want schedule.State
		}{{true, 11 * time.Second, schedule.StateFailing}, {true, time.Hour, schedule.StateFailing}, {false, 10 * time.Second, schedule.StateActive}} {
			down.Store(step.down)
			sim.Advance(step.wait)
			for _, name := range []string{"config", "runtime"} {
				if status := expectState(t, operator, name, step.want); (status.Error != "") != step.down {
					t.Errorf("%s has the error %q", name, status.Error)
				}
			}
		}
	})
}

func TestScheduleFailsFromADeadJobUntilASuccessOrItsDeletion(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		entry := schedule.Schedule{Name: "s", Every: time.Hour, Process: "a", Type: "t"}
		s.save(entry)
		operator := s.open()
		writer := newFailureWriter(sim.Part[*Feature](operator), deadJobs)
		job, err := entry.Job(time.Now())
		testenv.Must(t, err)
		finish := func(outcome core.Outcome) {
			writer.listen(&core.Event{Kind: eventkind.Finished, Job: job, Outcome: outcome, ErrText: "no such table"})
			sim.Advance(time.Second)
		}
		finish(core.OutcomeRequeued)
		expectState(t, operator, "s", schedule.StateActive)
		s.State.Down.Store(true)
		finish(core.OutcomeDead)
		s.State.Down.Store(false)
		sim.Advance(noteRetryDelay)
		finish(core.OutcomeDiscarded)
		if status := expectState(t, operator, "s", schedule.StateFailing); status.LastJobError != "no such table" {
			t.Errorf("the job's error is %q", status.LastJobError)
		}
		finish(core.OutcomeSuccess)
		expectState(t, operator, "s", schedule.StateActive)
		finish(core.OutcomeDead)
		testenv.Must(t, sim.Part[*Feature](operator).Delete(t.Context(), "s"))
		s.save(entry)
		expectState(t, operator, "s", schedule.StateActive)
	})
}

func TestUnhealthyReadsABoundedNumberOfSchedules(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		operator := s.open()
		for i := range maxUnhealthy + 1 {
			_, err := sim.Part[*Feature](operator).Save(t.Context(), schedule.Schedule{Name: fmt.Sprint("s", i), Every: time.Minute, Process: "a", Type: "t"})
			testenv.Must(t, err)
		}
		sim.Advance(3 * time.Minute)
		found, truncated, err := sim.Part[*Feature](operator).Unhealthy(t.Context())
		if len(found) != maxUnhealthy || !truncated || err != nil {
			t.Errorf("found %d, truncated %t, %v", len(found), truncated, err)
		}
	})
}

func TestOldFailuresAreDropped(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		store := storeOn(state.New(s.State, slog.Default()))
		for _, name := range []string{"old", "middle", "new"} {
			testenv.Must(t, store.noteFailures(t.Context(), failedTicks, []failure{{name: name, cause: "down"}}))
			sim.Advance(failedTicks.retention/2 - time.Second)
		}
		sim.Advance(3 * time.Second)
		latest, err := store.latestFailures(t.Context(), failedTicks, 10)
		testenv.Must(t, err)
		read, err := store.readFailures(t.Context(), failedTicks, []string{"old", "middle", "new"})
		testenv.Must(t, err)
		if !slices.Equal(latest, []string{"new"}) || len(read) != 1 {
			t.Errorf("the latest are %q, and %+v are read", latest, read)
		}
	})
}
