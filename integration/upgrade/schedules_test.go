package upgrade

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestAnOldPauseOfAScheduleHoldsUntilItsResume(t *testing.T) {
	t.Parallel()
	onBothStores(t, nil, func(t *testing.T, old, current e2e.CLI) {
		old.Append("schedules:\n  tick: {every: 1s, process: play, type: play.job, missed: all}\n")
		host := old.Work()
		e2e.Eventually(t, limit, "a tick", func() bool { return len(old.RunIDs()) > 0 })
		old.Command("schedules", "pause", "tick")
		time.Sleep(2 * time.Second) // for a tick that the host was publishing
		old.AwaitEmpty("play", limit)
		host.Stop(limit)
		var before []struct {
			Paused    bool
			LastJobID string `json:"last_job_id"`
		}
		old.Decode(&before, "schedules", "ls")
		ran := old.RunIDs()

		migrate(current)
		wantPrinted(current, before[0].LastJobID, "schedules", "ls", "--output=json")
		current.Work()
		marker := current.Publish("--delay=2s")
		current.AwaitSuccess(limit, marker)
		wantPrinted(current, "paused", "schedules", "ls")
		e2e.SameIDs(t, "runs during the pause", current.RunIDs(), append(ran, marker))
		current.Command("schedules", "resume", "tick")
		e2e.Eventually(t, limit, "a further tick", func() bool { return len(current.RunIDs()) > len(ran)+1 })
	}, lastRelease)
}
