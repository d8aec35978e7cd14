package monitoring

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
)

func TestUnderOnOutageRunJobsFinishWhileTheStoreIsDown(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]struct{ begin, end func(*testredis.Server) }{
		"killed": {(*testredis.Server).Kill, (*testredis.Server).Restart},
		"frozen": {(*testredis.Server).Pause, (*testredis.Server).Resume},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, n := track(e2e.NewRedisAdmin(t)), e2e.Sized(500, 20_000)
			payload := func(int) string { return `{"ms":1}` }
			l.Edit("tracking: {", "tracking: {on_outage: run, ")
			worker := l.StartPlay()
			l.AwaitAttempts(l.Push("play", "play.job", 0, n, payload)[0], tracking.StateComplete, 1)
			outage.begin(l.Store)
			l.Push("play", "play.job", n, n, payload)
			e2e.Eventually(t, limit, "every job has succeeded", func() bool { return len(e2e.Results(l.ReadLedger(), "SUCCESS")) == 2*n })
			awaitMetric(t, worker, `consumer_tracking_up{processes="play"} 0`)
			outage.end(l.Store)
			awaitMetric(t, worker, `consumer_tracking_up{processes="play"} 1`)
			l.AwaitAttempts(l.Push("play", "play.job", 2*n, 1, payload)[0], tracking.StateComplete, 1)
			l.AwaitCount("play", tracking.StateActive, 0)
		})
	}
}

func awaitMetric(t *testing.T, worker *e2e.Program, line string) {
	t.Helper()
	e2e.Eventually(t, limit, line, func() bool {
		_, body := e2e.Get(worker.AdminAddr(), "/metrics")
		return strings.Contains(body, line)
	})
}

func TestNoJobStaysActiveAfterAKill(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := track(e2e.NewPlay(t, b, "1"))
		ids := l.Push("play", "play.job", 0, 4, func(int) string { return `{"ms":10000}` })
		worker := l.StartPlay()
		l.AwaitCount("play", tracking.StateActive, len(ids))
		worker.Kill()
		l.AwaitCount("play", tracking.StateInactive, len(ids)) // even with no worker left
		l.StartPlay()
		l.AwaitCount("play", tracking.StateComplete, len(ids))
		job, err := l.API.Job(t.Context(), ids[0])
		if err != nil || job.Attempts[0].Outcome != jobrecord.OutcomeLost {
			t.Errorf("attempts = %+v, %v; want the first one lost", job.Attempts, err)
		}
	})
}
