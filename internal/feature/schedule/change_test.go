package schedule

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes/schedule"
)

func wantError(t *testing.T, got, class error, text string) {
	t.Helper()
	if !errors.Is(got, class) || !strings.Contains(got.Error(), text) {
		t.Errorf("error = %v, want %v with %q", got, class, text)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestInvalidSchedulesAreRefused(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		service := s.open()
		s.save(everyMinute)
		wantError(t, errorOf(Create(t.Context(), service, everyMinute)), schedule.ErrExists, "exists already")
		dots, latin1, large := everyMinute, everyMinute, everyMinute
		dots.Name = ".."
		latin1.Meta = map[string]any{"name": json.RawMessage("\"caf\xe9\"")}
		large.Payload = []string{strings.Repeat("x", MaxSize)}
		wantError(t, errorOf(Save(t.Context(), service, dots)), host.ErrInvalid, "URL path segment")
		wantError(t, errorOf(Save(t.Context(), service, latin1)), host.ErrInvalid, "is not valid")
		wantError(t, errorOf(Save(t.Context(), service, large)), core.ErrTooLarge, "the limit is")
	})
}

func TestUnknownScheduleIsNamedWithThoseOfTheConfig(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		_, err := Update(t.Context(), s.open(), "x", nil)
		if !errors.Is(err, schedule.ErrUnknown) || !strings.HasSuffix(err.Error(), `"x"`) {
			t.Errorf("got %v", err)
		}
		configured := s.open(withSchedule(everyMinute))
		wantError(t, errorOf(Get(t.Context(), configured, "x")), schedule.ErrUnknown, "the config has s")
		wantError(t, Delete(t.Context(), configured, "s"), schedule.ErrInConfig, "change it there")
	})
}

func TestWithoutFleetOnlyTheSchedulesOfTheConfigExist(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		service := s.open(withSchedule(everyMinute), func(cfg *config.Config) { cfg.State.NoFleet = true })
		wantError(t, errorOf(Get(t.Context(), service, "x")), schedule.ErrUnknown, "turned off")
		page, err := List(t.Context(), service, schedule.Query{})
		if err != nil || len(page.Schedules) != 1 || page.Schedules[0].Every != "1m0s" {
			t.Errorf("got %+v, %v", page, err)
		}
	})
}

func TestRepeatedResumeAndSaveKeepADueTick(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.save(everyMinute)
		time.Sleep(70 * time.Second)
		must(t, errorOf(SetPaused(t.Context(), s.open(), "s", false)))
		s.save(everyMinute)
		s.start(1)
		s.expect(time.Second, "s_000100@000110")
	})
}

func TestRunPublishesAtOnceUnlessTheProcessIsUnknown(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.save(everyMinute)
		id, err := Run(t.Context(), s.open(), "s")
		must(t, err)
		s.expect(0, strings.ReplaceAll(id, "Z", "@")+"000000")
		withoutA := s.open(func(cfg *config.Config) { cfg.Processes = cfg.Processes[1:] })
		wantError(t, errorOf(Run(t.Context(), withoutA, "s")), host.ErrUnknownProcess, "cannot publish to")
	})
}

func TestListReturnsTheConfigDuringAnOutage(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		service := s.open(withSchedule(everyMinute))
		s.State.Down.Store(true)
		page, err := List(t.Context(), service, schedule.Query{})
		if !errors.Is(err, core.ErrUnavailable) || len(page.Schedules) != 1 {
			t.Errorf("got %+v, %v", page, err)
		}
	})
}

func TestMissingPermissionIsExplained(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.State.Intercept(func(context.Context, []state.Call, func() error) error { return errors.New("NOPERM") })
		_, err := Save(t.Context(), s.open(), everyMinute)
		if err == nil || !strings.Contains(err.Error(), "ACL listed in docs/stores.md") {
			t.Errorf("got %v", err)
		}
	})
}

func TestMissedTicksOfARunTimeScheduleAreLogged(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.save(everyMinute)
		time.Sleep(10*time.Minute + time.Second)
		s.start(1)
		s.expect(time.Second, "s_001000@001001")
		if s.logged("schedule.missed") != 1 {
			t.Errorf("the log is:\n%s", &s.Log)
		}
	})
}

func TestNothingIsStalledWithoutSchedules(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		if got := s.open().Stalls(t.Context()); got != nil {
			t.Errorf("got %v", got)
		}
	})
}
