package testqueue

import (
	"context"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/share"
)

var servers testkafka.Package

// Server returns the broker that the tests of a package share.
func Server(t testing.TB) *testkafka.Server {
	t.Helper()
	return servers.Server(t)
}

// Main is the TestMain of every package that uses this fixture.
func Main(m *testing.M) {
	testserver.WaitInParallel(8) // the tests mostly wait for sessions to expire
	os.Exit(testserver.LeakFree(servers.Around(m)).Run())
}

// Timeout limits every wait for an expected event.
const Timeout = 30 * time.Second

// ShortSession is the session timeout of tests that wait for a crashed member to be evicted.
const ShortSession = 5 * time.Second

// NewDriver returns a driver that connects through its own proxy, like a separate process.
func NewDriver(t testing.TB, server *testkafka.Server, o kafka.Options) (*kafka.Driver, *testkafka.Proxy) {
	t.Helper()
	proxy := server.Proxy(t)
	d, err := kafka.Open(proxy.URL(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close(context.Background()) })
	return d, proxy
}

// Crash disconnects a driver permanently.
func Crash(proxy *testkafka.Proxy) {
	proxy.Refuse(true)
	proxy.Cut()
}

// SetGroupConfig sets a group config on the broker.
func SetGroupConfig(t testing.TB, client *kgo.Client, group, name, value string) {
	t.Helper()
	err := cluster.SetGroupConfig(t.Context(), client, group, name, value)
	if err != nil {
		t.Fatalf("set %s of group %s: %v", name, group, err)
	}
}

// FastHeartbeats speeds up the rebalances of a KIP-848 group.
func FastHeartbeats(t testing.TB, client *kgo.Client, group string) {
	t.Helper()
	SetGroupConfig(t, client, group, "consumer.heartbeat.interval.ms", "200")
}

// ShortSessions gives a KIP-848 group ShortSession and fast heartbeats before its first member joins.
func ShortSessions(t testing.TB, client *kgo.Client, group string) {
	t.Helper()
	SetGroupConfig(t, client, group, "consumer.heartbeat.interval.ms", "300") // it must be below the session timeout
	SetGroupConfig(t, client, group, "consumer.session.timeout.ms", strconv.FormatInt(ShortSession.Milliseconds(), 10))
	FastHeartbeats(t, client, group) // a broker that reports this has applied the others
}

// RequireShareGroups skips the test if the driver rejects this broker's share groups.
func RequireShareGroups(t *testing.T, client *kgo.Client) {
	t.Helper()
	err := share.CheckSupport(t.Context(), AdminOf(client))
	if setuperr.Is(err) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// AdminOf wraps a test's client for the driver's internal functions.
func AdminOf(client *kgo.Client) *cluster.Admin { return new(cluster.Config).AdminOf(client) }

// LargeBatchClient can produce records that fit a topic only when compressed.
func LargeBatchClient(t *testing.T, server *testkafka.Server) *kgo.Client {
	t.Helper()
	return server.Client(t, kgo.ProducerBatchMaxBytes(16<<20))
}

// Eventually polls until check returns true, and fails the test after Timeout.
func Eventually(t testing.TB, what string, check func() bool) {
	t.Helper()
	deadline := time.Now().Add(Timeout)
	for !check() {
		if time.Now().After(deadline) {
			t.Fatalf("not within %s: %s", Timeout, what)
		}
		<-time.After(5 * time.Millisecond)
	}
}
