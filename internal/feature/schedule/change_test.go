package schedule

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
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
		wantError(t, errorOf(sim.Part[*Feature](service).Create(t.Context(), everyMinute)), schedule.ErrExists, "exists already")
		dots, latin1, large := everyMinute, everyMinute, everyMinute
		dots.Name = ".."
		latin1.Meta = map[string]any{"name": json.RawMessage("\"caf\xe9\"")}
		large.Payload = []string{strings.Repeat("x", MaxSize)}
		wantError(t, errorOf(sim.Part[*Feature](service).Save(t.Context(), dots)), host.ErrInvalid, "URL path segment")
		wantError(t, errorOf(sim.Part[*Feature](service).Save(t.Context(), latin1)), host.ErrInvalid, "is not valid")
		wantError(t, errorOf(sim.Part[*Feature](service).Save(t.Context(), large)), core.ErrTooLarge, "the limit is")
	})
}

func TestUnknownScheduleIsNamedWithThoseOfTheConfig(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		_, err := sim.Part[*Feature](s.open()).Update(t.Context(), "x", nil)
		if !errors.Is(err, schedule.ErrUnknown) || !strings.HasSuffix(err.Error(), `"x"`) {
			t.Errorf("got %v", err)
		}
		configured := s.open(withSchedule(everyMinute))
		wantError(t, errorOf(sim.Part[*Feature](configured).Get(t.Context(), "x")), schedule.ErrUnknown, "the config has s")
		wantError(t, sim.Part[*Feature](configured).Delete(t.Context(), "s"), schedule.ErrInConfig, "change it there")
	})
}

func TestWithoutFleetOnlyTheSchedulesOfTheConfigExist(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		service := s.open(withSchedule(everyMinute), func(cfg *config.Config) { cfg.State.NoFleet = true })
		wantError(t, errorOf(sim.Part[*Feature](service).Get(t.Context(), "x")), schedule.ErrUnknown, "turned off")
		page, err := sim.Part[*Feature](service).List(t.Context(), schedule.Query{})
		if err != nil || len(page.Schedules) != 1 || page.Schedules[0].Every != "1m0s" {
			t.Errorf("got %+v, %v", page, err)
		}
	})
}

func TestRepeatedResumeAndSaveKeepADueTick(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.save(everyMinute)
		time.Sleep(70 * time.Second)
		testenv.Must(t, errorOf(sim.Part[*Feature](s.open()).SetPaused(t.Context(), "s", false)))
		s.save(everyMinute)
		s.start(1)
		s.expect(time.Second, "s_000100@000110")
	})
}

func TestRunPublishesAtOnceUnlessTheProcessIsUnknown(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.save(everyMinute)
		id, err := sim.Part[*Feature](s.open()).Run(t.Context(), "s")
		testenv.Must(t, err)
		s.expect(0, strings.ReplaceAll(id, "Z", "@")+"000000")
		withoutA := s.open(func(cfg *config.Config) { cfg.Processes = cfg.Processes[1:] })
		wantError(t, errorOf(sim.Part[*Feature](withoutA).Run(t.Context(), "s")), host.ErrUnknownProcess, "cannot publish to")
	})
}

func TestListReturnsTheConfigDuringAnOutage(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		service := s.open(withSchedule(everyMinute))
		s.State.Down.Store(true)
		page, err := sim.Part[*Feature](service).List(t.Context(), schedule.Query{})
		if !errors.Is(err, core.ErrUnavailable) || len(page.Schedules) != 1 {
			t.Errorf("got %+v, %v", page, err)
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
		if got := s.open().Features.Stalls(t.Context()); got != nil {
			t.Errorf("got %v", got)
		}
	})
}

func TestNameOfTheConfigCannotBeSaved(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		wantError(t, errorOf(sim.Part[*Feature](s.open(withSchedule(everyMinute))).Save(t.Context(), everyMinute)), schedule.ErrInConfig, "defined in the config")
	})
}

func TestPagesHaveAtMostTheirLimit(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		named := func(name string) schedule.Schedule {
			entry := everyMinute
			entry.Name = name
			return entry
		}
		s.save(named("c"))
		s.save(named("d"))
		service := s.open(withSchedule(named("a")), withSchedule(named("b")))
		q := schedule.Query{Limit: 1}
		for _, want := range []string{"a", "b", "c", "d"} {
			page, err := sim.Part[*Feature](service).List(t.Context(), q)
			if err != nil || len(page.Schedules) != 1 || page.Schedules[0].Name != want {
				t.Fatalf("got %+v and %v, want %s", page, err, want)
			}
			q.Cursor = page.Next
		}
	})
}

func TestNextRunOfAnOverdueScheduleIsInThePast(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		due := time.Now().Add(time.Minute)
		s.save(everyMinute)
		time.Sleep(time.Hour)
		status, err := sim.Part[*Feature](s.open()).Get(t.Context(), "s")
		if err != nil || !status.NextRun.Equal(due) {
			t.Errorf("got %+v, %v", status, err)
		}
	})
}

func TestScheduleIsLookedAtAgainByHowItsAttemptEnded(t *testing.T) {
	t.Parallel()
	table, err := everyMinute.Timetable()
	testenv.Must(t, err)
	now := time.Unix(3600, 0)
	behind := record{progress: progress{position: now.Add(-10 * time.Minute).UnixMilli()}}
	for want, a := range map[time.Duration]attempt{
		0:             {record: behind, table: table},
		maxBackoff:    {record: behind, table: table, err: core.ErrUnavailable},
		rejectedDelay: {record: behind, table: table, err: core.ErrTooLarge},
	} {
		if got := a.outcome(now).due.Sub(now); got != want {
			t.Errorf("after the error %v: in %s, want %s", a.err, got, want)
		}
	}
}

func TestDamagedScheduleFailsAlone(t *testing.T) {
	t.Parallel()
	now := time.Unix(3600, 0)
	healthy, err := newRecord(everyMinute)
	testenv.Must(t, err)
	healthy.position = now.Add(-time.Second).UnixMilli()
	damaged := healthy
	damaged.damage = errors.New("damaged")
	d := dispatcher{shadowed: func(string) bool { return false }}
	batch := d.plan([]record{damaged, healthy}, time.Time{}, now)
	if !errors.Is(batch[0].err, damaged.damage) || len(batch[0].jobs) != 0 || len(batch[1].jobs) != 1 {
		t.Errorf("planned %+v and %+v", batch[0], batch[1])
	}
}

func TestACallerWhoCannotSeeTheAttemptLimitKeepsIt(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		service := s.open()
		limited := everyMinute
		limited.MaxAttempts = 2
		s.save(limited)
		testenv.Must(t, errorOf(sim.Part[*Feature](service).SaveKeepingAttempts(t.Context(), everyMinute)))
		var stored int
		testenv.Must(t, errorOf(sim.Part[*Feature](service).Update(t.Context(), "s", func(entry *schedule.Schedule) { stored = entry.MaxAttempts })))
		if stored != 2 {
			t.Errorf("the limit is %d, want 2", stored)
		}
	})
}
