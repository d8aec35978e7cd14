package idle_test

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/idle"
)

const timeout = 30 * time.Second

// fixture is a fetcher on an in-process cluster with the topics a and b, of two partitions each.
type fixture struct {
	*testing.T
	server  *kfake.Cluster
	client  *kgo.Client
	fetcher *idle.Fetcher

	mu       sync.Mutex
	requests []*kmsg.FetchRequest
}

func newFixture(t *testing.T, brokers int, opts ...kgo.Opt) *fixture {
	t.Parallel()
	f := &fixture{T: t, server: kfake.MustCluster(kfake.NumBrokers(brokers), kfake.SeedTopics(2, "a", "b"))}
	t.Cleanup(f.server.Close)
	seeds := kgo.SeedBrokers(f.server.ListenAddrs()...)
	var clientErr, fetcherErr error
	f.client, clientErr = kgo.NewClient(seeds, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	f.fetcher, fetcherErr = idle.Open(&cluster.Config{Custom: append(opts, seeds)})
	if err := errors.Join(clientErr, fetcherErr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.client.Close)
	t.Cleanup(f.fetcher.Close)
	return f
}

// intercept records each Fetch request. If respond returns true, it has filled in the response.
func (f *fixture) intercept(respond func(*kmsg.FetchRequest, *kmsg.FetchResponse) bool) {
	f.server.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		f.server.KeepControl()
		req, resp := r.(*kmsg.FetchRequest), r.ResponseKind().(*kmsg.FetchResponse)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.requests = append(f.requests, new(*req))
		return resp, nil, respond != nil && respond(req, resp)
	})
}

func (f *fixture) awaitRequest(what string, matches func(*kmsg.FetchRequest) bool) {
	f.Helper()
	for end := time.Now().Add(timeout); time.Now().Before(end); <-time.After(5 * time.Millisecond) {
		f.mu.Lock()
		found := slices.ContainsFunc(f.requests, matches)
		f.mu.Unlock()
		if found {
			return
		}
	}
	f.Fatalf("no request %s", what)
}

func (f *fixture) at(topic string, partition int32, offset int64) cluster.Position {
	f.Helper()
	described, err := new(cluster.Config).AdminOf(f.client).DescribeTopics(f.Context(), topic)
	if err != nil {
		f.Fatal(err)
	}
	p := described[topic].Partitions[partition]
	return cluster.Position{Topic: topic, TopicID: described[topic].ID, Partition: partition, Leader: p.Leader, Epoch: p.LeaderEpoch, Offset: offset}
}

func (f *fixture) produce(topic string, partition int32, value string) {
	f.Helper()
	if err := f.client.ProduceSync(f.Context(), &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}).FirstErr(); err != nil {
		f.Fatal(err)
	}
}

// member is a user of a watch. A second call of either function panics.
type member struct {
	*idle.Watch
	covered, ended chan struct{}
}

func (f *fixture) watch(positions ...cluster.Position) member {
	m := member{covered: make(chan struct{}), ended: make(chan struct{})}
	m.Watch = f.fetcher.Watch(positions, func() { close(m.covered) }, func() { close(m.ended) })
	f.Cleanup(func() { m.Stop() })
	return m
}

// cover is watch that waits until the positions are covered.
func (f *fixture) cover(positions ...cluster.Position) member {
	f.Helper()
	m := f.watch(positions...)
	f.await(m.covered, "covered")
	return m
}

// coverAfterFailure is cover that watches again if the watch ends, as a member does. The client
// reports a read error before it discards the connection, so the next requests can still be sent on it.
func (f *fixture) coverAfterFailure(position cluster.Position) member {
	f.Helper()
	deadline := time.After(timeout)
	for {
		m := f.watch(position)
		select {
		case <-m.covered:
			return m
		case <-m.ended:
		case <-deadline:
			f.Fatal("no watch was covered")
		}
	}
}

func (f *fixture) await(event chan struct{}, what string) {
	f.Helper()
	select {
	case <-event:
	case <-time.After(timeout):
		f.Fatalf("the watch was not %s", what)
	}
}

func (f *fixture) refute(event chan struct{}, what string) {
	f.Helper()
	select {
	case <-event:
		f.Fatalf("the watch was %s", what)
	default:
	}
}

// expect waits for the end of a watch with exactly one record.
func (f *fixture) expect(m member, value string) {
	f.Helper()
	f.await(m.ended, "ended")
	results := m.Stop()
	if len(results) != 1 {
		f.Fatalf("got %d results, want 1", len(results))
	}
	records, _, err := results[0].Decode(results[0].Fetched, cluster.NewDecompressor())
	if err != nil || len(records) != 1 || string(records[0].Value) != value {
		f.Fatalf("got %v, %v, want the record %s", records, err, value)
	}
}

func TestRecordEndsOnlyTheWatchesOfItsPartition(t *testing.T) {
	t.Parallel()
	for name, versions := range map[string]*kversion.Versions{"topic ids": kversion.Stable(), "topic names": kversion.V2_5_0()} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, 3, kgo.MaxVersions(versions))
			first, second := f.cover(f.at("a", 0, 0), f.at("a", 1, 0)), f.cover(f.at("a", 1, 0))
			other := f.cover(f.at("b", 0, 0), f.at("b", 1, 0))
			f.produce("a", 1, "one")
			f.expect(first, "one")
			f.expect(second, "one")
			again := f.cover(f.at("a", 0, 0), f.at("a", 1, 1))
			f.produce("a", 1, "two")
			f.expect(again, "two")
			f.refute(other.ended, "ended by another topic")
			f.produce("b", 0, "three")
			f.expect(other, "three")
		})
	}
}

func TestRequestsListOnlyChanges(t *testing.T) {
	f := newFixture(t, 1)
	f.intercept(nil)
	f.cover(f.at("a", 0, 0))
	f.awaitRequest("was empty", func(r *kmsg.FetchRequest) bool { return r.SessionID != 0 && len(r.Topics) == 0 })
	m := f.cover(f.at("b", 0, 0))
	f.awaitRequest("added one topic", func(r *kmsg.FetchRequest) bool { return r.SessionEpoch > 0 && len(r.Topics) == 1 })
	m.Stop()
	f.awaitRequest("removed it", func(r *kmsg.FetchRequest) bool { return len(r.ForgottenTopics) == 1 })
}

func TestStoppedWatchLeavesOthersOnItsPartition(t *testing.T) {
	f := newFixture(t, 1)
	stopped, kept := f.watch(f.at("a", 0, 0)), f.watch(f.at("a", 0, 0))
	stopped.Stop()
	f.await(kept.covered, "covered")
	f.produce("a", 0, "one")
	f.expect(kept, "one")
	f.refute(stopped.covered, "covered after Stop")
	f.refute(stopped.ended, "ended after Stop")
}

func TestWatchAtAnotherOffsetIsRefused(t *testing.T) {
	f := newFixture(t, 1)
	f.produce("a", 0, "old")
	ahead := f.cover(f.at("a", 0, 1))
	behind := f.watch(f.at("b", 0, 0), f.at("a", 0, 0))
	f.cover(f.at("b", 1, 0))
	f.produce("a", 0, "new")
	f.expect(ahead, "new")
	f.refute(behind.covered, "covered")
	f.refute(behind.ended, "ended")
}

func TestWatchIsCoveredOnlyByAllItsBrokers(t *testing.T) {
	f := newFixture(t, 2)
	for partition := range int32(2) {
		if err := f.server.MoveTopicPartition("a", partition, partition); err != nil {
			t.Fatal(err)
		}
	}
	resume := make(chan struct{})
	f.server.ControlKey(kmsg.Fetch.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		if f.server.CurrentNode() == 1 {
			f.server.SleepControl(func() { <-resume })
		}
		return nil, nil, false
	})
	both := f.watch(f.at("a", 0, 0), f.at("a", 1, 0))
	f.cover(f.at("a", 0, 0))
	f.refute(both.covered, "covered by one broker")
	close(resume)
	f.await(both.covered, "covered")
}

func TestPartitionErrorEndsOnlyItsWatch(t *testing.T) {
	f := newFixture(t, 1)
	other := f.cover(f.at("b", 0, 0))
	beyond := f.watch(f.at("a", 0, 7))
	f.await(beyond.ended, "ended")
	f.cover(f.at("b", 1, 0))
	f.refute(beyond.covered, "covered")
	if result := beyond.Stop()[0]; result.Fetched.ErrorCode != kerr.OffsetOutOfRange.Code {
		t.Errorf("got the error code %d", result.Fetched.ErrorCode)
	}
	f.produce("b", 0, "one")
	f.expect(other, "one")
}

func TestRecreatedTopicIsWatchedUnderItsNewID(t *testing.T) {
	f := newFixture(t, 1)
	other, old := f.cover(f.at("b", 0, 0)), f.cover(f.at("a", 0, 0))
	adm := kadm.NewClient(f.client)
	if _, err := adm.DeleteTopic(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	f.await(old.ended, "ended")
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	recreated := f.cover(f.at("a", 0, 0))
	f.produce("a", 0, "one")
	f.expect(recreated, "one")
	f.refute(other.ended, "ended by another topic")
}

func TestDroppedSessionEndsNoWatch(t *testing.T) {
	f := newFixture(t, 1)
	dropped := false
	f.intercept(func(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) bool {
		drop := !dropped && req.SessionID != 0
		dropped, resp.ErrorCode = dropped || drop, kerr.FetchSessionIDNotFound.Code
		return drop
	})
	m := f.cover(f.at("a", 0, 0))
	f.cover(f.at("b", 0, 0))
	f.produce("a", 0, "one")
	f.expect(m, "one")
}

func TestFailedRequestEndsAllWatchesOfItsBroker(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]error{"a closed connection": errors.New("close"), "an error in every response": nil} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, 1)
			first, second := f.cover(f.at("a", 0, 0)), f.cover(f.at("a", 0, 0), f.at("b", 0, 0))
			var recovered atomic.Bool
			f.server.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
				f.server.KeepControl()
				resp := r.ResponseKind().(*kmsg.FetchResponse)
				resp.ErrorCode = kerr.UnknownServerError.Code
				return resp, failure, !recovered.Load()
			})
			f.await(first.ended, "ended")
			f.await(second.ended, "ended")
			recovered.Store(true)
			again := f.coverAfterFailure(f.at("a", 0, 0))
			f.produce("a", 0, "one")
			f.expect(again, "one")
		})
	}
}
