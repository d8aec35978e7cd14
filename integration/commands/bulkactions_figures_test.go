package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestDueJobIsReadyAndMeasurableWithoutAWorker(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		_, needsTracking := b.(*e2e.RabbitMQ)
		sections := adminSection
		if needsTracking {
			sections += tracked
		}
		l := newBulkLab(e2e.NewPlay(t, b, "1"), sections)
		l.publish("later", 2, `{}`, consumer.Delay(time.Hour))
		l.publish("due", 1, `{}`, consumer.Delay(time.Second))
		l.awaitStats(1, 2)
		stats, err := l.API.Stats(t.Context(), "play")
		if err != nil || (stats.OldestSeconds == nil && !needsTracking) {
			t.Errorf("the stats are %+v, %v", stats, err)
		}
		addr := l.Start(e2e.Worker, nil, "serve").AdminAddr()
		var metrics string
		e2e.Eventually(t, limit, "serve exports the ready job", func() bool {
			_, metrics = e2e.Get(addr, "/metrics")
			return strings.Contains(metrics, `consumer_queue_ready{process="play"} 1`+"\n")
		})
		if strings.Contains(metrics, "consumer_jobs_total") {
			t.Errorf("serve exports the counters of a host:\n%s", metrics)
		}
	})
}

func TestJobThatIsRescheduledOftenCountsOnce(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newBulkLab(e2e.NewPlay(t, b, "1"), tracked)
		l.publish("j", 1, `{}`, consumer.Delay(time.Hour))
		for range 150 {
			testenv.Must(l.T, l.API.Reschedule(t.Context(), "j0", time.Now().Add(2*time.Hour)))
		}
		l.awaitStats(0, 1)
		testenv.Must(l.T, l.API.Retry(t.Context(), "j0"))
		l.awaitStats(1, 0)
		testenv.Must(l.T, l.API.Cancel(t.Context(), "j0"))
		l.awaitStats(0, 0)
	})
}

func TestActionWhoseLastReplyIsLostReportsALowerBound(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	proxy := e2e.NewRedis(server).Proxy(t)
	config := strings.ReplaceAll(e2e.PlayConfig, "REPLICAS", "1") + "  other: {transport: redis, queue: other}\n"
	l := newBulkLab(e2e.NewRedisLabAt(t, "redis://"+proxy.Addr(), server.Client(), config), adminSection)
	envelope := func(id string) string { return e2e.Envelope(id, "play.job", "{}") }
	// prepare leaves ten dead letters, and loses the reply to the request that has the last of them.
	prepare := func() {
		l.Client.Del(t.Context(), "job:dead:{play}", "dq:ready:{play}")
		e2e.PushDeadRecords(l.Lab, 10, func(i int) string { return e2e.DeadRecord(envelope("letter-" + string(rune('0'+i)))) })
		proxy.LoseReplies("letter-9", 1, nil)
	}
	// With its script cached, the server runs the first request that has the letters.
	e2e.PushDeadRecords(l.Lab, 1, func(int) string { return e2e.DeadRecord(envelope("first")) })
	l.Expect("dlq purge --process=play --yes", 0, "1 dead letter")

	prepare()
	l.Expect("dlq replay --process=play", 69, "at least 4 jobs replayed")
	if moved := len(e2e.RedisList(l.Lab, "dq:ready:{play}")); moved != 10 {
		t.Fatalf("the server has replayed %d jobs", moved)
	}
	proxy.LoseReplies("letter-9", 1, nil)
	l.Expect("move --from=play --to=other", 69, "moved at least")
	prepare()
	l.Expect("dlq purge --process=play --yes", 69, "at least 4 dead letters")

	a := api{t, l.Start(e2e.Worker, nil, "serve").AdminAddr()}
	prepare()
	a.call("POST /processes/play/dead-letters/replay", `{"all":true}`, 502, "stopped after at least 4 replayed")
	prepare()
	a.call("POST /processes/play/dead-letters/purge", `{"all":true}`, 200, `"incomplete":true`, "Accept", "application/x-ndjson")

	e2e.Eventually(t, limit, "five actions are audited with a lower bound", func() bool {
		_, stdout, _ := l.Run(e2e.Worker, "audit")
		return strings.Count(stdout, "at least 4") >= 4 && strings.Count(stdout, "  at least ") == 5
	})
	a.call("GET /audit", "", 200, `"at_least":true`)
}
