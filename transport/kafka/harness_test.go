package kafka

import (
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

var servers testkafka.Package

func TestMain(m *testing.M) {
	testserver.WaitInParallel(8) // most of the time they wait for sessions to end
	os.Exit(testserver.LeakFree(servers.Around(m)).Run())
}

// patience bounds every wait for something that should happen.
const patience = 30 * time.Second

// openDriver makes a driver as one more OS process has it, behind a proxy of its own.
func openDriver(t testing.TB, server *testkafka.Server, o Options) (*Driver, *testkafka.Proxy) {
	t.Helper()
	proxy := server.Proxy(t)
	d, err := New(proxy.URL(), o)
	if err != nil {
		t.Fatal(err)
	}
	return d, proxy
}

// setGroup sets a config of a group at the broker.
func setGroup(t testing.TB, client *kgo.Client, group, name, value string) {
	t.Helper()
	if err := alterGroup(t.Context(), client, group, name, value); err != nil {
		t.Fatalf("set %s of group %s: %v", name, group, err)
	}
}

// quickGroup lets members of a group of protocol next know soon of what goes on.
func quickGroup(t testing.TB, client *kgo.Client, group string) {
	t.Helper()
	setGroup(t, client, group, "consumer.heartbeat.interval.ms", "200")
}

func record(topic string, value []byte) *kgo.Record { return &kgo.Record{Topic: topic, Value: value} }
