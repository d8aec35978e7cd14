package stores

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// newLabWithDistantRecords returns a lab whose tracking store is a Redis behind a proxy.
func newLabWithDistantRecords(t *testing.T, b e2e.Broker) (*lab, *testproxy.Proxy) {
	l, proxy := newLabOn(t, b), testproxy.Start(t, testredis.Start(t).Addr)
	l.store("state", testredis.Start(t).URL())
	l.store("tracking", "redis://"+proxy.Addr())
	return l, proxy
}

func delayReplies(proxy *testproxy.Proxy, delay time.Duration) {
	proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
		if c.Direction == testproxy.ToClient {
			<-time.After(delay)
		}
		return testproxy.Pass
	})
}

func TestStatusWarnsOfASlowTrackingStore(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, proxy := newLabWithDistantRecords(t, e2e.NewRedis(testredis.Start(t)))
	l.Work()
	l.AwaitSuccess(limit, l.push(1)...)
	isReported := func() bool {
		_, stdout, _ := l.Run(e2e.Worker, "status")
		return strings.Contains(stdout, "store_down:tracking:slow") && strings.Contains(stdout, "limits the rate")
	}

	delayReplies(proxy, 300*time.Millisecond)
	l.push(20)
	e2e.Eventually(t, 2*limit, "status reports the slow store", isReported)
	proxy.Filter(nil)
	e2e.Eventually(t, limit, "the problem has ended", func() bool { return !isReported() })
}

// Kafka cannot delete a message, so only the store keeps these jobs from running.
func TestCancelledAndPostponedJobsStayAwayWhileTheStoreIsSlow(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	// The longer delay exceeds the time limit of writes, so no job would finish under on_outage: wait.
	for delay, onOutage := range map[time.Duration]string{300 * time.Millisecond: "wait", 3500 * time.Millisecond: "run"} {
		t.Run(delay.String(), func(t *testing.T) {
			t.Parallel()
			l, proxy := newLabWithDistantRecords(t, e2e.LongSessions(e2e.Open(t, "Kafka")))
			l.Edit("\ntracking: {", "\ntracking: {on_outage: "+onOutage+", ")
			var cancelled, postponed []string
			for range 20 {
				cancelled = append(cancelled, l.Publish("--delay=30s"))
				postponed = append(postponed, l.Publish("--delay=30s"))
			}
			last := l.Publish("--delay=35s")
			l.Command(slices.Concat([]string{"jobs", "cancel"}, cancelled)...)
			l.Command(slices.Concat([]string{"jobs", "reschedule", "--in=1h"}, postponed)...)
			host := l.Work()
			first := l.Publish()
			l.AwaitSuccess(limit, first)

			delayReplies(proxy, delay)
			second := l.push(1)[0] // The host meets the slow store long before the jobs are due.
			l.AwaitSuccess(3*time.Minute, second, last)
			e2e.Eventually(t, 3*time.Minute, "the host has dropped the stale messages", func() bool {
				return len(host.Entries("job.discarded", "job.replaced"))+len(l.ReadLedger()) >= 43
			})
			e2e.SameIDs(t, "runs", l.RunIDs(), []string{first, second, last})
			proxy.Filter(nil)
		})
	}
}
