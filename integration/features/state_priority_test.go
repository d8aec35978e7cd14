package features

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/all"
)

func TestACriticalJobGetsOneOfTheNextThreeTurnsOfASharedLimit(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, c := range map[string]struct {
		key, payload string
		hosts        int
	}{
		"rate":        {key: "rate_limit: {limit: 30, per: 1m}", payload: "{}", hosts: 3},
		"concurrency": {key: "concurrency_limit: {limit: 1}", payload: `{"ms":1500}`, hosts: 5},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e2e.On(t, func(t *testing.T, b e2e.Broker) {
				l, _ := newStateLab(t, b, "priority: levels", c.key)
				switch b := b.(type) {
				case *e2e.Postgres:
					l.Edit("state: {transport: store}", "state: {transport: "+b.Transport()+"}")
				case *e2e.RabbitMQ:
					l.Edit("queue_type: "+b.QueueType, "queue_type: classic")
				}
				for _, host := range startHosts(l, c.hosts) {
					e2e.AwaitLog(t, time.Minute, host, "process.ready")
				}
				producer := e2e.NewProducer(t, l.Connect(all.Transports()))
				for i := range 100 {
					producer.Publish(fmt.Sprint("low-", i), c.payload, consumer.Priority(consumer.Low))
				}
				awaitRuns(l, 2)
				for round := range 4 { // By chance, a host gets one of three turns more often than not.
					id := fmt.Sprint("critical-", round)
					producer.Publish(id, c.payload, consumer.Priority(consumer.Critical))
					publishedAt := time.Now().UnixMilli()
					l.AwaitSuccess(time.Minute, id)
					runs := slices.DeleteFunc(l.ReadLedger(), func(r e2e.Run) bool { return r.Start < publishedAt })
					if before := slices.Index(idsOf(runs), id); before > 2 {
						t.Errorf("%s waited for %d low jobs", id, before)
					}
				}
			}, "Redis", "PostgreSQL", "RabbitMQ")
		})
	}
}
