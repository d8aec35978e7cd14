package schedule

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

var everyMinute = schedule.Schedule{Name: "s", Every: time.Minute, Process: "a", Type: "t"}

func TestHostWhoseClockJumpsAheadStopsNoSchedule(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		service := s.open()
		store, err := service.Stores.State()
		testenv.Must(t, err)
		table, err := everyMinute.Timetable()
		testenv.Must(t, err)
		var ahead atomic.Int64
		r := &runner{timeline: timeline{schedule: everyMinute, table: table}, name: nameInQueue(everyMinute.Name, "a"), store: storeOn(store), log: slog.New(slog.NewTextHandler(&s.Log, nil))}
		r.publish = func(ctx context.Context, jobs []core.Outgoing) []error {
			return service.Publishers.Publish(ctx, "a", jobs)
		}
		r.clock.host = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		go r.run(t.Context())
		s.start(1, withSchedule(everyMinute))

		s.expect(65*time.Second, "s_000100@000100")
		ahead.Store(int64(8 * time.Hour))
		s.expect(20*time.Second, "")
		ahead.Store(0)
		s.expect(2*time.Minute, "s_000200@000200 s_000300@000300")
		if s.logged("schedule.clock_differs") != 1 {
			t.Errorf("the log is:\n%s", &s.Log)
		}
	})
}

func TestPositionInTheFutureIsReplaced(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.start(2, withSchedule(everyMinute))
		s.expect(65*time.Second, "s_000100@000100")
		store, err := s.open().Stores.State()
		testenv.Must(t, err)
		_, err = storeOn(store).advance(t.Context(), nameInQueue(everyMinute.Name, "a").positionKey(everyMinute), time.Now().Add(8*time.Hour).UnixMilli())
		testenv.Must(t, err)
		s.expect(2*time.Minute, "s_000200@000200 s_000300@000300")
		if s.logged("schedule.clock_jumped") != 1 {
			t.Errorf("the log is:\n%s", &s.Log)
		}
	})
}

func TestSchedulesGoOnAfterTheStoresClockHasJumped(t *testing.T) {
	for _, source := range []schedule.Source{schedule.SourceConfig, schedule.SourceRuntime} {
		onSite(t, func(t *testing.T, s *site) {
			if source == schedule.SourceConfig {
				s.start(2, withSchedule(everyMinute))
			} else {
				s.save(everyMinute)
				s.start(2)
			}
			s.expect(65*time.Second, "s_000100@000100")
			s.State.SetClockOffset(8 * time.Hour)
			if early := s.after(25 * time.Second); len(early) != 1 || !strings.HasPrefix(early[0], "s_080100") {
				t.Errorf("%s: published %v during the jump", source, early)
			}
			s.State.SetClockOffset(0)
			s.expect(2*time.Minute, "s_000200@000200 s_000300@000300")
			if n := s.logged("schedule.clock_jumped"); n == 0 || n > 2 {
				t.Errorf("%s: the log is:\n%s", source, &s.Log)
			}
		})
	}
}

func TestScheduleOfARenamedProcessIsReportedAndReassigned(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.save(everyMinute)
		rename := func(cfg *config.Config) { cfg.Processes[0].Name = "renamed" }
		s.start(1, rename)
		operator := s.open(rename)
		s.expect(85*time.Second, "")
		if got := operator.Features.Stalls(t.Context()); len(got) != 0 {
			t.Errorf("after 25 s: %v", got)
		}
		s.expect(10*time.Second, "")
		if got := operator.Features.Stalls(t.Context()); len(got) != 1 || got[0].Process != "a" || s.logged("schedule.stalled") != 1 {
			t.Errorf("got %v, and the log is:\n%s", got, &s.Log)
		}
		if n, err := sim.Part[*Feature](operator).Reassign(t.Context(), "a", "renamed"); n != 1 || err != nil {
			t.Errorf("reassigned %d: %v", n, err)
		}
		if got := s.after(30 * time.Second); len(got) != 2 || len(operator.Features.Stalls(t.Context())) > 0 {
			t.Errorf("published %v", got)
		}
	})
}
