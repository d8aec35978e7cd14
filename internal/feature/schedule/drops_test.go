package schedule

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// addBoth defines the schedules "config" and "runtime" alike, and returns the config's part.
func (s *site) addBoth(entry schedule.Schedule) func(*config.Config) {
	entry.Process = "a"
	entry.Type = "t"
	entry.Name = "runtime"
	s.save(entry)
	entry.Name = "config"
	return withSchedule(entry)
}

// runFor runs one host, and stops it.
func (s *site) runFor(d time.Duration, cfg func(*config.Config)) {
	ctx, cancel := context.WithTimeout(s.T.Context(), d)
	defer cancel()
	service := s.open(cfg)
	testenv.Must(s.T, runAll(ctx, sim.Part[*Feature](service), service.Config().Schedules))
}

// expectDrops requires the same of both schedules from Get, List and RecentDrops. last is hh:mm.
func expectDrops(t *testing.T, s *sim.Service, count, last, cause string) {
	t.Helper()
	recent, _, err := sim.Part[*Feature](s).RecentDrops(t.Context())
	testenv.Must(t, err)
	page, err := sim.Part[*Feature](s).List(t.Context(), schedule.Query{})
	testenv.Must(t, err)
	if len(recent) != 2 || len(page.Schedules) != 2 {
		t.Fatalf("recent drops: %+v; schedules: %+v", recent, page)
	}
	var all []*schedule.Dropped
	for i, drop := range recent {
		status, err := sim.Part[*Feature](s).Get(t.Context(), drop.Schedule)
		testenv.Must(t, err)
		all = append(all, &drop.Dropped, status.Dropped, page.Schedules[i].Dropped)
		if drop.Process != "a" {
			t.Errorf("the process of %s is %q", drop.Schedule, drop.Process)
		}
	}
	for i, d := range all {
		if d == nil || d.Count() != count || d.Last.UTC().Format("15:04") != last || !strings.Contains(d.Cause, cause) {
			t.Errorf("view %d: %+v, want %s until %s because of %q", i, d, count, last, cause)
		}
	}
}

func expectNoDrops(t *testing.T, s *sim.Service) {
	t.Helper()
	recent, _, err := sim.Part[*Feature](s).RecentDrops(t.Context())
	if len(recent) > 0 || err != nil {
		t.Errorf("recent drops: %+v, %v", recent, err)
	}
	page, err := sim.Part[*Feature](s).List(t.Context(), schedule.Query{})
	testenv.Must(t, err)
	for _, status := range page.Schedules {
		if status.Dropped != nil {
			t.Errorf("%s has dropped %+v", status.Name, status.Dropped)
		}
	}
}

func TestTicksDroppedWhileNoHostRanAreShownForADay(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		cfg := s.addBoth(schedule.Schedule{Cron: "@hourly"})
		s.runFor(time.Minute, cfg)
		sim.Advance(4*time.Hour + 30*time.Minute)
		s.runFor(time.Minute, cfg)
		expectDrops(t, s.open(cfg), "3 ticks", "03:00", causeNoHost)

		sim.Advance(2 * time.Hour)
		s.runFor(time.Minute, cfg)
		expectDrops(t, s.open(cfg), "4 ticks", "05:00", causeNoHost)
		sim.Advance(droppedTicks.retention - 2*time.Minute)
		expectDrops(t, s.open(cfg), "4 ticks", "05:00", causeNoHost)
		sim.Advance(2 * time.Minute)
		expectNoDrops(t, s.open(cfg))
	})
}

func TestTicksDroppedInAnOutageCountOnceAndNameIt(t *testing.T) {
	for _, cause := range []string{"connection refused", "state store"} {
		t.Run(cause, func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				down := &s.State.Down
				if cause != "state store" {
					down = new(atomic.Bool)
					s.beforeSend = func(context.Context, string) error {
						if down.Load() {
							return errors.New(cause)
						}
						return nil
					}
				}
				cfg := s.addBoth(schedule.Schedule{Every: 2 * time.Minute, Missed: schedule.MissedSkip})
				s.start(2, cfg)
				sim.Advance(time.Minute)
				down.Store(true)
				sim.Advance(6*time.Minute + 30*time.Second)
				down.Store(false)
				sim.Advance(3 * time.Minute)
				expectDrops(t, s.open(cfg), "3 ticks", "00:06", cause)
			})
		})
	}
}

func TestDroppedTickIsNotReportedAgainAtTheNextTick(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		cfg := s.addBoth(schedule.Schedule{Every: 48 * time.Hour, Missed: schedule.MissedSkip})
		s.runFor(time.Second, cfg)
		sim.Advance(48 * time.Hour)
		s.runFor(time.Second, cfg)
		expectDrops(t, s.open(cfg), "1 tick", "00:00", causeNoHost)
		sim.Advance(time.Until(time.Unix(0, 0).Add(time.Since(time.Unix(0, 0)).Truncate(48*time.Hour) + 48*time.Hour)))
		s.runFor(time.Second, cfg)
		expectNoDrops(t, s.open(cfg))
	})
}

func TestPausedAndCaughtUpTicksAreNotDropped(t *testing.T) {
	for _, missed := range []schedule.Missed{schedule.MissedSkip, schedule.MissedAll} {
		onSite(t, func(t *testing.T, s *site) {
			cfg := s.addBoth(schedule.Schedule{Cron: "@hourly", Missed: missed})
			operator := s.open(cfg)
			setPaused := func(paused bool) {
				for _, name := range []string{"config", "runtime"} {
					_, err := sim.Part[*Feature](operator).SetPaused(t.Context(), name, paused)
					testenv.Must(t, err)
				}
			}
			s.runFor(time.Minute, cfg)
			setPaused(missed == schedule.MissedSkip)
			sim.Advance(3 * time.Hour)
			setPaused(false)
			s.runFor(time.Minute, cfg)
			expectNoDrops(t, operator)
		})
	}
}

func TestManyDroppedTicksAreALowerBoundAndEndWithTheirSchedule(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		cfg := s.addBoth(schedule.Schedule{Cron: "* * * * *"})
		s.runFor(time.Second, cfg)
		sim.Advance(20*time.Hour + 30*time.Second)
		s.runFor(time.Second, cfg)
		expectDrops(t, s.open(cfg), "at least 1000 ticks", "19:59", causeNoHost)
		testenv.Must(t, sim.Part[*Feature](s.open()).Delete(t.Context(), "runtime"))
		expectNoDrops(t, s.open())
	})
}
