package kafka_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// table returns the name of a topic as Debezium would, with the queue as the server's name.
func table(q *testqueue.Queue, name string) string { return q.Topic + ".public." + name }

func addTable(q *testqueue.Queue, name string, partitions int32, configs ...string) string {
	q.Helper()
	q.Server.AddTopic(q, table(q, name), partitions, configs...)
	return table(q, name)
}

// matchTables makes the queue read a pattern that also covers the names of its own topics.
func matchTables(q *testqueue.Queue) { q.Options.TopicPattern = regexp.QuoteMeta(q.Topic) + `\..*` }

// pushJob produces an envelope with the key "k".
func pushJob(q *testqueue.Queue, topic string, partition int32, id string) {
	q.Helper()
	q.ProduceFresh(&kgo.Record{Topic: topic, Partition: partition, Key: []byte("k"), Value: []byte(testqueue.Job(id))})
}

// expectJobs receives the jobs with the given ids in any order, and returns them by id.
func expectJobs(q *testqueue.Queue, s core.Source, ids ...string) map[string]*core.Delivery {
	q.Helper()
	byID := map[string]*core.Delivery{}
	for _, d := range q.Receive(s, len(ids)) {
		job, err := core.Decode(d.Body)
		if err != nil || !slices.Contains(ids, job.ID) || byID[job.ID] != nil {
			q.Fatalf("received %s from %s, want each of %v once", d.Body, d.Ref, ids)
		}
		byID[job.ID] = d
	}
	return byID
}

func finishJobs(q *testqueue.Queue, s core.Source, ids ...string) {
	q.Helper()
	for _, d := range expectJobs(q, s, ids...) {
		q.Done(s, d)
	}
}

// withEitherProtocol runs a test on a new queue for each rebalance protocol.
func withEitherProtocol(t *testing.T, o kafka.Options, test func(*testing.T, *testqueue.Queue)) {
	t.Parallel()
	for _, protocol := range []kafka.Protocol{kafka.ProtocolClassic, kafka.ProtocolNext} {
		t.Run(string(protocol), func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, o)
			q.Options.Protocol = protocol
			if protocol == kafka.ProtocolNext {
				testqueue.FastHeartbeats(t, q.Client, q.Options.Group)
			}
			test(t, q)
		})
	}
}

func TestListedTopicsShareTheRetryAndDeadLetterTopics(t *testing.T) {
	inEveryMode(t, func(t *testing.T, o kafka.Options) {
		q := newForeignQueue(t, 1, o)
		orders, users := addTable(q, "orders", 1), addTable(q, "users", 3, "cleanup.policy=compact")
		q.Options.Topics = []string{orders, users, table(q, "missing")}
		sent := map[string]*kgo.Record{"order": event(orders, "order", []byte("{}")), "user": event(users, "user", nil)}
		sent["user"].Partition = 2
		q.Produce(sent["order"], sent["user"], event(q.Topic, "not listed", nil))
		var runs journal
		worker := q.StartWorker(runs.handler(failUntilReplayed), twoAttempts)
		replayAll(q, 2)
		for _, job := range runs.await(t, 6) {
			if sent[job.ID] == nil || describeOrigin(job.Origin()) != describeRecord(sent[job.ID]) {
				t.Errorf("%s has %s", job.ID, describeOrigin(job.Origin()))
			}
		}
		if err := worker.Stop(); err != nil {
			t.Fatal(err)
		}
		existing, err := q.Admin.ListTopics(t.Context())
		if err != nil || len(existing[q.Topics().Due()].Partitions) != 3 || existing.Has(table(q, "missing")) {
			t.Errorf("the due topic has %d partitions, want 3; or the missing topic was created: %v", len(existing[q.Topics().Due()].Partitions), err)
		}
		if !q.Logs.Has("level=WARN", table(q, "missing")+" does not exist yet") {
			t.Errorf("the log does not name the missing topic: %s", q.Logs)
		}
	})
}

func TestStrictRetryBlocksItsKeyOnlyInItsOwnTopic(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{RetryOrder: core.RetryStrict})
	q.Ordering = core.OrderingKey
	a, b := addTable(q, "a", 1), addTable(q, "b", 1)
	q.Options.Topics = []string{a, b}
	for _, id := range []string{"1", "2"} {
		pushJob(q, a, 0, "a"+id)
		pushJob(q, b, 0, "b"+id)
	}
	s, _, _ := q.Open()
	ds := expectJobs(q, s, "a1", "b1")
	q.MustSettle(s, testqueue.Retry(t, ds["a1"], 2, time.Hour))
	q.Done(s, ds["b1"])
	finishJobs(q, s, "b2")
	q.ReceiveNothing(s, 300*time.Millisecond)
}

func TestPatternFollowsTopicsThatComeAndGo(t *testing.T) {
	withEitherProtocol(t, kafka.Options{Start: kafka.StartLatest}, func(t *testing.T, q *testqueue.Queue) {
		matchTables(q)
		old := addTable(q, "old", 1)
		pushJob(q, old, 0, "skipped")
		pushJob(q, addTable(q, "old.other.dead", 1), 0, "a dead letter")
		s, notices, _ := q.Open()
		pushJob(q, addTable(q, "new", 2), 1, "new")
		finishJobs(q, s, "new")

		pushJob(q, old, 0, "running")
		running := expectJobs(q, s, "running")["running"]
		q.DeleteTopic(old)
		q.Settle(s, testqueue.AllDone(running)...) // stale if its partition is revoked by now
		testqueue.Eventually(t, "the source notices the deletion", func() bool { return q.Logs.Has(old, "the topic is gone") })
		pushJob(q, table(q, "new"), 0, "after the deletion")
		finishJobs(q, s, "after the deletion")
		testqueue.Eventually(t, "the source is ready", func() bool { return notices.Status().Ready })

		pushJob(q, addTable(q, "old", 1), 0, "recreated")
		finishJobs(q, s, "recreated")

		q.Close(s)
		pushJob(q, addTable(q, "unattended", 1), 0, "unattended")
		s, _, _ = q.Open()
		finishJobs(q, s, "unattended")
	})
}

func TestOnlyForeignTopicIsAwaitedAgainAfterItsDeletion(t *testing.T) {
	withEitherProtocol(t, kafka.Options{}, func(t *testing.T, q *testqueue.Queue) {
		q.Decoder = core.DecoderFunc(decodeEvent)
		s, notices, _ := q.Open()
		pushJob(q, q.Topic, 0, "first")
		finishJobs(q, s, "first")
		q.DeleteTopic(q.Topic)
		testqueue.Eventually(t, "the source notices the deletion", func() bool { return q.Logs.Has("the topic is gone") })
		if notices.Status().Ready {
			t.Error("the source is ready without a topic")
		}
		q.Server.AddTopic(t, q.Topic, 2)
		pushJob(q, q.Topic, 0, "second")
		finishJobs(q, s, "second")
		testqueue.Eventually(t, "the source is ready", func() bool { return notices.Status().Ready })
	})
}

// awaitAssignment waits until a classic group of two sources is stable and has all partitions of a
// topic assigned.
func awaitAssignment(q *testqueue.Queue, topic string, partitions int) {
	q.Helper()
	testqueue.Eventually(q, "the group is stable", func() bool {
		groups, _ := q.Admin.DescribeGroups(q.Context(), q.Options.Group)
		g := groups[q.Options.Group]
		assigned := g.AssignedPartitions()
		complete := len(assigned[topic]) == partitions && len(assigned[q.Topics().Due()]) == partitions
		return q.Options.Protocol == kafka.ProtocolNext || (g.State == "Stable" && len(g.Members) == 4 && complete)
	})
}

// One worker gets the new list first, as in a rolling restart. The group is never empty, so the
// start offsets cannot be committed in advance, and a static member's return causes no rebalance.
func TestChangedListAppliesWhileOtherWorkersRun(t *testing.T) {
	withEitherProtocol(t, kafka.Options{Start: kafka.StartLatest, StaticID: "first"}, func(t *testing.T, q *testqueue.Queue) {
		kept, added := addTable(q, "kept", 1), addTable(q, "added", 1)
		q.Options.Topics = []string{kept}
		q.Open()
		q.Options.StaticID = "second"
		s, _, _ := q.Open()
		awaitAssignment(q, kept, 1)
		q.Close(s)
		pushJob(q, added, 0, "skipped")
		q.Options.Topics = []string{kept, added}
		s, _, _ = q.Open()
		pushJob(q, added, 0, "new")
		finishJobs(q, s, "new")
		if !q.Logs.Has("kafka.skipped", "topic="+added, "skipped=1") {
			t.Errorf("the log does not count the skipped record: %s", q.Logs)
		}
	})
}

func TestStaticMemberGivesUpATopicThatLeftItsList(t *testing.T) {
	withEitherProtocol(t, kafka.Options{StaticID: "first"}, func(t *testing.T, q *testqueue.Queue) {
		a, b := addTable(q, "a", 2), addTable(q, "b", 2)
		q.Options.Topics = []string{a, b}
		stays, _, _ := q.Open()
		q.Options.StaticID = "second"
		s, _, _ := q.Open()
		awaitAssignment(q, b, 2)
		q.Close(s)
		q.Options.Topics = []string{a}
		q.Open()
		pushJob(q, b, 0, "0")
		pushJob(q, b, 1, "1")
		expectJobs(q, stays, "0", "1")
	})
}

func TestOverlappingPatternsDoNotReadEachOthersRetries(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	matchTables(q)
	other := *q
	other.Options.Group += "-2"
	pushJob(q, addTable(q, "orders", 1), 0, "job")
	s, _, _ := q.Open()
	q.MustSettle(s, testqueue.Retry(t, expectJobs(q, s, "job")["job"], 2, 0))
	dead := &core.DeadRecord{Reason: "failed", At: time.Now()}
	q.MustSettle(s, core.Settlement{D: expectJobs(q, s, "job")["job"], Verdict: core.VerdictDead, Dead: dead})
	got := peekedIDs(&other, 10)
	if !slices.Equal(got, []string{"job"}) {
		t.Errorf("the other process has the jobs %v", got)
	}
	o, _, _ := other.Open()
	finishJobs(&other, o, "job")
	other.ReceiveNothing(o, 300*time.Millisecond)
}

func TestCommandsCoverEveryMatchingTopic(t *testing.T) {
	t.Parallel()
	q := testqueue.NewInAnyTier(t, 1, kafka.Options{})
	matchTables(q)
	d := q.NewDriver()
	objects, err := d.DiffTopology(t.Context(), q.Binding())
	if err != nil || objects[0].Kind != "topic pattern" || objects[0].State != transport.ObjectMissing {
		t.Errorf("without a match, the topology is %+v, %v", objects, err)
	}
	findings, err := d.Diagnose(t.Context(), q.Binding())
	if err != nil || !strings.Contains(fmt.Sprint(findings), "no topic matches") {
		t.Errorf("without a match, doctor says %v, %v", findings, err)
	}

	a, b := addTable(q, "a", 1), addTable(q, "b", 2, "retention.ms=7200000")
	pushJob(q, a, 0, "a")
	q.Produce(&kgo.Record{Topic: b, Partition: 1, Value: []byte(testqueue.Job("b")), Timestamp: time.Now().Add(-90 * time.Minute)})
	errs := q.Publisher().Publish(t.Context(), []core.Message{{Body: []byte(testqueue.Job("published"))}})
	if errs != nil {
		t.Fatal(errs)
	}
	stats, err := q.Inspect()
	if err != nil || *stats.Ready != 3 || *stats.Lag != 2 || *stats.Delayed != 0 || stats.OldestSeconds == nil || *stats.OldestSeconds < 90*60 {
		t.Errorf("the stats are %+v, %v", stats, err)
	}
	findings, err = d.Diagnose(t.Context(), q.Binding())
	for _, want := range []string{"matches " + a + ", " + b, "the oldest unfinished job in topic " + b, "topic " + a + " has one replica"} {
		if err != nil || !strings.Contains(fmt.Sprint(findings), want) {
			t.Errorf("doctor does not say %q: %v, %v", want, findings, err)
		}
	}
	applyTopology(q) // A publisher creates no state topic.
	objects, err = d.DiffTopology(t.Context(), q.Binding())
	isWrong := func(o transport.Object) bool { return o.State != transport.ObjectOK || o.Name == q.Topic }
	if err != nil || objects[0].Name != a || objects[1].Name != b || slices.ContainsFunc(objects, isWrong) {
		t.Errorf("the topology is %+v, %v", objects, err)
	}
	got := storedIDs(q, drainJobs(q, 0))
	if !slices.Equal(got, []string{"a", "b", "published"}) {
		t.Errorf("drained %v", got)
	}
	stats, err = q.Inspect()
	if err != nil || *stats.Ready+*stats.Delayed != 0 {
		t.Errorf("jobs are left: %v", err)
	}
}
