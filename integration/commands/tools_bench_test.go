package commands

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/bench"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport"
)

func TestBenchRemovesItsQueueAndLeavesOtherJobs(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newToolLab(t, b)
		process := "--process=" + b.Transport()
		ids := strings.Fields(runTool(l, 0, "publish", process, "--type=play.job"))
		r := runToolJSON[bench.Report](l, 0, "bench", process, "--jobs=300", "--samples=5", "--size=1KiB")
		if r.PayloadSize != 1024 || r.PublishRate <= 0 || r.ConsumeRate <= 0 || r.Latency.P50 <= 0 || r.Latency.Max < r.Latency.P50 {
			t.Errorf("report: %+v", r)
		}
		e2e.SameIDs(t, "ready", l.Contents("play").Ready, ids)

		l.Edit("queue: "+b.Queue("play"), "queue: "+r.Queue)
		e2e.Eventually(t, time.Minute, "the temporary queue is gone", func() bool {
			switch b := b.(type) {
			case e2e.Redis:
				return len(e2e.Keys(t, b.Server.Client(), "*bench*")) == 0
			case *e2e.Postgres:
				return b.DB.IsEmpty("consumer_jobs WHERE queue <> 'play'") && b.DB.IsEmpty("consumer_leases WHERE queue <> 'play'")
			case *e2e.Kafka:
				return !strings.Contains(strings.Join(b.AllTopics(t).Names(), " "), r.Queue)
			}
			return !slices.ContainsFunc(runToolJSON[[]transport.Object](l, 1, "topology", "diff"), func(o transport.Object) bool { return o.State == transport.ObjectOK })
		})
	})
}

func TestAnInterruptedBenchRemovesItsQueue(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	client := server.Client()
	p := newToolLab(t, e2e.NewRedis(server)).Start(e2e.Stock, nil, "bench", "--process=redis", "--samples=100000")
	e2e.Eventually(t, time.Minute, "bench has started", func() bool { return len(e2e.Keys(t, client, "*")) > 0 })
	p.Signal(os.Interrupt)
	if code, keys := p.Wait(time.Minute), e2e.Keys(t, client, "*"); code != 130 || len(keys) > 0 {
		t.Errorf("exit code %d, keys %v: %s", code, keys, p.Stderr.Tail())
	}
}
