package upgrade

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

const (
	everySecond = "schedules: {tick: {every: 1s, process: play, type: play.job, missed: all}}\n"
	tickLayout  = "sched_tick_20060102T150405Z"
)

func TestScheduleContinuesFromItsOldPosition(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(storesRelease, keysRelease, manifestRelease), func(t *testing.T, u *upgrade) {
		u.Append(everySecond)
		awaitTick := func() {
			later := time.Now().Add(2 * time.Second).UTC().Format(tickLayout)
			e2e.Eventually(t, limit, "further ticks", func() bool { return slices.Max(append(u.RunIDs(), "")) >= later })
		}
		u.restore("schedule", nil, func(old e2e.CLI) {
			host := old.Work()
			awaitTick()
			host.Stop(limit)
			u.resumeAt = time.Now().Add(4 * time.Second) // Only the stored position tells of the ticks until then.
		})
		migrate(u.CLI)
		u.Work()
		awaitTick()
		wantEachTickOnce(u.CLI)
	})
}

// wantEachTickOnce expects one run for each second from the first tick to the latest that has run.
func wantEachTickOnce(c e2e.CLI) {
	t := c.T
	t.Helper()
	ticks := func() []string {
		return slices.DeleteFunc(c.RunIDs(), func(id string) bool { return !strings.HasPrefix(id, "sched_") })
	}
	ran := ticks()
	tick, err := time.Parse(tickLayout, slices.Min(ran))
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for ; tick.Format(tickLayout) <= slices.Max(ran); tick = tick.Add(time.Second) {
		want = append(want, tick.Format(tickLayout))
	}
	c.AwaitSuccess(limit, want...)
	e2e.SameIDs(t, "ticks", slices.DeleteFunc(ticks(), func(id string) bool { return id > slices.Max(want) }), want)
}

func TestAnOldPauseOfAScheduleHoldsUntilItsResume(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(manifestRelease), func(t *testing.T, u *upgrade) {
		u.Append(everySecond)
		var before []struct {
			LastJobID string `json:"last_job_id"`
		}
		u.restore("schedule-pause", notes{"before": &before}, func(old e2e.CLI) {
			host := old.Work()
			e2e.Eventually(t, limit, "a tick", func() bool { return len(old.RunIDs()) > 0 })
			old.Command("schedules", "pause", "tick")
			time.Sleep(2 * time.Second) // for a tick that the host was publishing
			old.AwaitEmpty("play", limit)
			host.Stop(limit)
			old.Decode(&before, "schedules", "ls")
		})
		ran := u.RunIDs()

		migrate(u.CLI)
		wantPrinted(u.CLI, before[0].LastJobID, "schedules", "ls", "--output=json")
		u.Work()
		marker := u.Publish("--delay=2s")
		u.AwaitSuccess(limit, marker)
		wantPrinted(u.CLI, "paused", "schedules", "ls")
		e2e.SameIDs(t, "runs during the pause", u.RunIDs(), append(ran, marker))
		u.Command("schedules", "resume", "tick")
		e2e.Eventually(t, limit, "a further tick", func() bool { return len(u.RunIDs()) > len(ran)+1 })
	})
}
