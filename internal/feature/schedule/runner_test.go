package schedule

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
)

// threeHosts is three hosts with one store and one broker. Its clock starts at midnight.
type threeHosts struct {
	store     *state.Store
	downUntil time.Time
	ticks     []string // hhmmss of each published job; guarded by the schedule's lease
}

func (f *threeHosts) publish(_ context.Context, jobs []core.Outgoing) []error {
	time.Sleep(10 * time.Millisecond)
	if time.Now().Before(f.downUntil) {
		return slices.Repeat([]error{errors.New("down")}, len(jobs))
	}
	for _, out := range jobs {
		f.ticks = append(f.ticks, strings.TrimSuffix(strings.TrimPrefix(out.Job.ID, "sched__20000101T"), "Z"))
	}
	return nil
}

func (f *threeHosts) run(t *testing.T, s schedule.Schedule, d time.Duration) string {
	s.Type = "t"
	table, err := s.Timetable()
	if err != nil {
		t.Error(err)
		return ""
	}
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	var hosts sync.WaitGroup
	for range 3 {
		r := &runner{timeline: timeline{schedule: s, table: table}, name: bareName(s), store: storeOn(f.store), publish: f.publish, log: slog.New(slog.DiscardHandler)}
		hosts.Go(func() { r.run(ctx) })
	}
	hosts.Wait()
	return strings.Join(f.ticks, " ")
}

func TestEachTickIsPublishedOnceDespiteACrashAndAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &threeHosts{store: state.NewMemory(), downUntil: time.Now().Add(9 * time.Second)}
		s := schedule.Schedule{Every: 3 * time.Second}
		f.store.Acquire(t.Context(), leaseTime, state.Claim{Key: bareName(s).positionKey(s) + ":lease", Owner: "crashed"})
		if got, want := f.run(t, s, 20*time.Second), "000003 000006 000009 000012 000015 000018"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestMissedTicks(t *testing.T) {
	for _, c := range []struct {
		missed   schedule.Missed
		downtime time.Duration // from 00:30
		want     string
	}{
		{"", 3 * time.Hour, "030000 040000"},
		{"", time.Hour, "010000 020000"},
		{schedule.MissedLatest, 150*time.Minute + 30*time.Second, "030000 040000"},
		{schedule.MissedAll, 3 * time.Hour, "010000 020000 030000 040000"},
		{schedule.MissedSkip, 3 * time.Hour, "040000"},
		{schedule.MissedSkip, 30*time.Minute + 59*time.Second, "010000 020000"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, s := &threeHosts{store: state.NewMemory()}, schedule.Schedule{Cron: "@hourly", Missed: c.missed}
			f.run(t, s, 30*time.Minute)
			time.Sleep(c.downtime)
			if got := f.run(t, s, time.Hour); got != c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}

func TestNewTimingHasNoMissedTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &threeHosts{store: state.NewMemory()}
		f.run(t, schedule.Schedule{Cron: "0 1 * * *"}, 3*time.Hour)
		if got := f.run(t, schedule.Schedule{Cron: "0 2 * * *"}, time.Hour); got != "010000" {
			t.Errorf("got %s", got)
		}
	})
}

func TestRollbackDoesNotCatchUpOnTimeUnderAnotherTiming(t *testing.T) {
	for _, missed := range []schedule.Missed{schedule.MissedLatest, schedule.MissedAll} {
		synctest.Test(t, func(t *testing.T) {
			f, original := &threeHosts{store: state.NewMemory()}, schedule.Schedule{Cron: "0 3,6 * * *", Missed: missed}
			f.run(t, original, time.Hour)
			f.run(t, schedule.Schedule{Cron: "0 2 * * *"}, 3*time.Hour)
			if got := f.run(t, original, 3*time.Hour); got != "020000 060000" {
				t.Errorf("%s: got %s", missed, got)
			}
		})
	}
}

func TestDowntimeAfterARollingDeployIsCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, s := &threeHosts{store: state.NewMemory()}, schedule.Schedule{Cron: "0 1 * * *"}
		go (&threeHosts{store: f.store}).run(t, schedule.Schedule{Every: time.Minute}, 20*time.Minute)
		f.run(t, s, 10*time.Minute)
		time.Sleep(2 * time.Hour)
		if got := f.run(t, s, time.Minute); got != "010000" {
			t.Errorf("got %s", got)
		}
	})
}

// Release 0.2.0 has stored positions without a heartbeat.
func TestAPositionWithoutAHeartbeatIsContinued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, s := &threeHosts{store: state.NewMemory()}, schedule.Schedule{Cron: "@hourly", Missed: schedule.MissedAll}
		key, midnight := state.Key("schedule", "", "@hourly||0"), time.Now()
		for _, published := range []time.Duration{time.Hour, 4 * time.Hour} {
			time.Sleep(170 * time.Minute)
			storeOn(f.store).advance(t.Context(), key, midnight.Add(published).UnixMilli())
			f.run(t, s, time.Minute)
		}
		position, _ := storeOn(f.store).advance(t.Context(), key, 0)
		if !slices.Equal(f.ticks, []string{"020000", "050000"}) || position.value != midnight.Add(5*time.Hour).UnixMilli() {
			t.Errorf("ticks %v, position %s", f.ticks, time.UnixMilli(position.value))
		}
	})
}
