package features

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/limits"
)

// heldBack counts the jobs of a tenant that wait for a limit, in a worker or at the broker.
func heldBack(l *e2e.Lab, tenant string) (n int) {
	var all []limits.Usage
	e2e.CLI{Lab: l, Binary: e2e.Worker}.Decode(&all, "limits", "play", "--key="+tenant)
	for _, usage := range all {
		for _, key := range usage.Keys {
			n += key.Waiting + key.Postponed
		}
	}
	return n
}

// Redis and PostgreSQL have their tests in integration/manual.
func TestATenantHasItsOwnLimitsOnBrokersWithoutAStore(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l, _ := newLimitedLab(t, e2e.LongSessions(b))
		l.Extend("rate_limit: {limit: 1, per: 1h, by: meta.tenantId}")
		started := func(tenant string) (n int) {
			for run := range l.StartedRuns() {
				if strings.HasPrefix(run, tenant+"/") {
					n++
				}
			}
			return n
		}
		const ms = 10 * 60 * 1000 // No job ends during the test.
		l.Expect("limits set --process=play --key=gold --concurrency=3 --rate=100 --per=1s", 0)
		b.Push(t, "play", append(limitedJobs(5, "gold", ms), limitedJobs(2, "basic", ms)...))
		l.StartPlay()
		expectStarts := func(gold int) {
			t.Helper()
			e2e.Eventually(t, time.Minute, "the limits hold back the other jobs", func() bool {
				return started("gold") >= gold && started("basic") >= 1 && heldBack(l, "gold") == 5-gold && heldBack(l, "basic") == 1
			})
			if started("gold") != gold || started("basic") != 1 {
				t.Fatalf("these jobs have started: %v, want %d of gold and 1 of basic", l.StartedRuns(), gold)
			}
		}
		expectStarts(3)

		l.Expect("limits set --process=play --key=gold --concurrency=4 --rate=100 --per=1s", 0)
		expectStarts(4)
	}, "RabbitMQ", "Kafka")
}
