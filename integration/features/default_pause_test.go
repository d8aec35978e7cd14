package features

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

func TestTicksDuringAPauseAreDroppedAndShown(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l, _ := newStateLab(t, b)
		l.Append("schedules:\n  tick: {every: 1s, process: play, type: play.job}\n")
		c := e2e.CLI{Lab: l, Binary: e2e.Worker}
		startHosts(l, 2)
		awaitRuns(l, 1)
		c.Command("pause", "--process=play")
		tickAt := func(at time.Time) string { return schedule.Schedule{Name: "tick"}.JobID(at) }
		from := tickAt(time.Now().Add(time.Second))
		time.Sleep(8 * time.Second)
		to := tickAt(time.Now().Add(-2 * time.Second))
		c.Command("resume", "--process=play")
		later := tickAt(time.Now())
		e2e.Eventually(t, limit, "a later tick", func() bool { return slices.Max(l.RunIDs()) > later })
		ran := slices.DeleteFunc(l.RunIDs(), func(id string) bool { return id < from || id >= to })
		if listed := c.Command("schedules", "ls", "--output=json"); len(ran) > 0 || !strings.Contains(listed, "its process was paused") {
			t.Errorf("ticks of the pause have run: %v; the list is %s", ran, listed)
		}
	}, "Redis", "PostgreSQL", "RabbitMQ")
}
