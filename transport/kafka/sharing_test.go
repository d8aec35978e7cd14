package kafka_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// usage counts what all clients of a driver do.
type usage struct {
	dialed, open, received atomic.Int64
}

func (u *usage) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, _ error) {
	if conn != nil {
		u.dialed.Add(1)
		u.open.Add(1)
	}
}

func (u *usage) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { u.open.Add(-1) }

func (u *usage) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, n int, _, _ time.Duration, _ error) {
	u.received.Add(int64(n))
}

func countedDriver(t *testing.T, addr string, o kafka.Options) (*kafka.Driver, *usage) {
	t.Helper()
	u := &usage{}
	d, err := kafka.NewFromOptions([]kgo.Opt{kgo.SeedBrokers(addr), kgo.WithHooks(u)}, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close(context.Background()) })
	return d, u
}

func bindingWithOptions(q *testqueue.Queue) core.Binding {
	b := q.Binding()
	b.Options = q.Options
	return b
}

func openOn(q *testqueue.Queue, d *kafka.Driver) (core.Source, *testqueue.Notices) {
	q.Helper()
	n := &testqueue.Notices{}
	s, err := d.OpenSource(q.Context(), bindingWithOptions(q), n)
	if err != nil {
		q.Fatal(err)
	}
	q.Cleanup(func() { q.Close(s) })
	return s, n
}

// awaitIdleConnections waits until each source has only the connections of its two heartbeats. The
// two shared clients have a seed connection each, and three for their requests.
func awaitIdleConnections(t *testing.T, u *usage, sources int) {
	t.Helper()
	testqueue.Eventually(t, "the idle connections are closed", func() bool { return u.open.Load() <= int64(2*sources+5) })
}

func TestIdleProcessesKeepTwoConnectionsEach(t *testing.T) {
	t.Parallel()
	const processes = 6
	queues, sources := make([]*testqueue.Queue, processes), make([]core.Source, processes)
	for i := range queues {
		queues[i] = testqueue.New(t, 2, kafka.Options{})
	}
	d, u := countedDriver(t, queues[0].Server.Addr, kafka.Options{})
	for i, q := range queues {
		sources[i], _ = openOn(q, d)
	}
	awaitIdleConnections(t, u, processes)
	for i, q := range queues {
		q.Push(1, testqueue.Job("a"))
		q.Done(sources[i], q.Receive(sources[i], 1)...)
		q.Close(sources[i])
	}
	testqueue.Eventually(t, "the last source closes the shared connections", func() bool { return u.open.Load() == 0 })
}

func TestFaultOfOneProcessDoesNotStopAnIdleOne(t *testing.T) {
	t.Parallel()
	faulty, healthy := testqueue.New(t, 1, kafka.Options{Window: 10}), testqueue.New(t, 1, kafka.Options{})
	d, u := countedDriver(t, healthy.Server.Addr, kafka.Options{})
	other, otherNotices := openOn(faulty, d)
	s, n := openOn(healthy, d)
	awaitIdleConnections(t, u, 2)
	for _, fault := range []struct {
		name  string
		cause func()
	}{
		{"a large record and a full window", func() {
			faulty.Push(0, testqueue.RandomBytes(900_000))
			faulty.Push(0, testqueue.Jobs(1000)...)
			faulty.Receive(other, 1)
		}},
		{"a restart", func() {
			faulty.Close(other)
			other, otherNotices = openOn(faulty, d)
		}},
		{"a deleted topic", func() {
			faulty.DeleteTopic(faulty.Topic)
			testqueue.Eventually(t, "its source is not ready", func() bool { return !otherNotices.Status().Ready })
		}},
		{"a stop", func() { faulty.Close(other) }},
	} {
		fault.cause()
		healthy.Push(0, testqueue.Job("a"))
		healthy.Done(s, healthy.Receive(s, 1)...)
		if _, err := d.Inspect(t.Context(), bindingWithOptions(healthy)); err != nil || !n.Status().Ready {
			t.Errorf("after %s: %v, %+v", fault.name, err, n.Status())
		}
	}
}

func TestProcessesKeepTheirOwnLoginAndPermissions(t *testing.T) {
	t.Parallel()
	ownTopics := kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: "orders", Pattern: kmsg.ACLResourcePatternTypePrefixed, Operation: kmsg.ACLOperationAll, Allow: true}
	ownGroup := kfake.ACL{Resource: kmsg.ACLResourceTypeGroup, Name: "g", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationAll, Allow: true}
	addr := fake(t, kfake.EnableSASL(), kfake.EnableACLs(), kfake.Superuser("PLAIN", "admin", "p"), kfake.User("PLAIN", "worker", "p", ownTopics, ownGroup))
	d, _ := countedDriver(t, addr, kafka.Options{SASL: plain.Auth{User: "worker", Pass: "p"}.AsMechanism()})
	allowed, denied, asAdmin := ordersBinding(), ordersBinding(), ordersBinding()
	denied.Queue, asAdmin.Queue = "payroll", "payroll"
	asAdmin.Options = kafka.Options{SASL: plain.Auth{User: "admin", Pass: "p"}.AsMechanism()}
	for _, b := range []core.Binding{allowed, denied, asAdmin, denied, allowed} {
		_, err := d.Inspect(t.Context(), b)
		if isDenied := b.Queue == "payroll" && b.Options == nil; setuperr.Is(err) != isDenied || (err != nil && !isDenied) {
			t.Errorf("queue %s, own login %t: %v", b.Queue, b.Options != nil, err)
		}
	}
}

func TestOnlyProcessesWithTheSameLoginShareClients(t *testing.T) {
	t.Parallel()
	d := driverAt(t, "kafka://127.0.0.1", kafka.Options{OAuth: kafka.OAuth{TokenFile: "driver"}})
	sharedOf := func(options any) any {
		b := ordersBinding()
		b.Options = options
		return d.ConfigOf(t, b).Shared
	}
	withToken := func(file string) kafka.Options { return kafka.Options{OAuth: kafka.OAuth{TokenFile: file}} }
	if sharedOf(nil) != sharedOf(kafka.Options{Compression: "zstd"}) || sharedOf(withToken("a")) != sharedOf(withToken("a")) {
		t.Error("processes with the same login have separate clients")
	}
	if sharedOf(nil) == sharedOf(withToken("a")) || sharedOf(withToken("a")) == sharedOf(withToken("b")) {
		t.Error("processes with different logins share clients")
	}
}

// TestStatisticsCostTheSameOnALargeCluster has a backlog and a purged dead letter, for which a sample
// reads records.
func TestStatisticsCostTheSameOnALargeCluster(t *testing.T) {
	t.Parallel()
	server := fakeCluster(t)
	d, u := countedDriver(t, server.ListenAddrs()[0], kafka.Options{})
	setup, b := driverAt(t, "kafka://"+server.ListenAddrs()[0], kafka.Options{}), ordersBinding()
	store, err := setup.OpenDeadLetters(t.Context(), b)
	err = errors.Join(err, publishOne(t.Context(), setup, b))
	if err != nil {
		t.Fatal(err)
	}
	if errs := store.(core.DeadSink).Store(t.Context(), []*core.DeadRecord{{Raw: []byte("{}")}}); errs != nil {
		t.Fatal(errs)
	}
	if _, err := deadops.Purge(t.Context(), store, deadletter.Filter{}, deadops.PurgeOptions{}); err != nil {
		t.Fatal(err)
	}
	sample := func() (bytes int64) {
		before := u.received.Load()
		stats, err := d.Inspect(t.Context(), b)
		if err != nil || *stats.Ready != 1 || *stats.Dead != 0 || stats.OldestSeconds == nil {
			t.Fatalf("got %+v, %v", stats, err)
		}
		return u.received.Load() - before
	}
	sample()
	dialed, small := u.dialed.Load(), sample()
	client, err := kgo.NewClient(kgo.SeedBrokers(server.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range 100 { // half of them sort before the queue's topics
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 90, 1, nil, fmt.Sprintf("%c%d", "az"[i%2], i)); err != nil {
			t.Fatal(err)
		}
	}
	// A slow sample repeats metadata requests. The unrelated partitions would add over 200 KiB.
	if large := sample(); large > 3*small {
		t.Errorf("a sample reads %d bytes beside 9,000 other partitions, and %d without", large, small)
	}
	if more := u.dialed.Load() - dialed; more > 0 {
		t.Errorf("two more samples opened %d connections", more)
	}
	d.Close(t.Context())
	testqueue.Eventually(t, "Close closes the connections", func() bool { return u.open.Load() == 0 })
}

func TestRunningWorkerFindsAPublishersTierWithoutListingAllTopics(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{})
	d, proxy := testqueue.NewDriver(t, q.Server, kafka.Options{})
	d.SetRiskInterval(time.Second)
	var listings atomic.Int64
	proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if listsAllTopics(m) {
			listings.Add(1)
		}
		return testproxy.Pass
	})
	s, _ := openOn(q, d)
	worker := bindingWithOptions(q)
	q.Options.DelayTiers = []time.Duration{700 * time.Millisecond}
	if errs := q.Publisher().Publish(t.Context(), []core.Message{{Body: []byte(testqueue.Job("a")), Delay: time.Second}}); errs != nil {
		t.Fatal(errs)
	}
	if stats, err := d.Inspect(t.Context(), worker); err != nil || *stats.Delayed < 1 {
		t.Errorf("got %+v, %v, want a delayed job", stats, err)
	}
	sourcetest.Receive(t, s, 1, 3*testqueue.Timeout) // a worker searches every 30 seconds
	if listings.Load() > 0 && searchesByName(t, q) {
		t.Errorf("all topics were listed %d times", listings.Load())
	}
}

func listsAllTopics(m testkafka.Message) bool {
	if m.Request != kmsg.Metadata || m.Direction == testproxy.ToClient {
		return false
	}
	// The header ends with the client's id. Empty tags, a null list of topics, two flags and empty tags follow.
	const idLengthAt = 8
	idLength := int(binary.BigEndian.Uint16(m.Bytes[idLengthAt:]))
	return bytes.Equal(m.Bytes[idLengthAt+2+idLength:], make([]byte, 5))
}

func searchesByName(t *testing.T, q *testqueue.Queue) bool {
	_, err := kmsg.NewPtrDescribeTopicPartitionsRequest().RequestWith(t.Context(), q.Client)
	return err == nil
}
