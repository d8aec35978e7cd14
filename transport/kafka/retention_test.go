package kafka_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/retention"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

const month = 30 * 24 * time.Hour

// withCreatedTopic replaces the queue's topic by one that the driver creates.
func withCreatedTopic(q *testqueue.Queue) *testqueue.Queue {
	q.Topic += "-new"
	q.Options.Partitions = 1
	q.Publisher()
	return q
}

func pushAged(q *testqueue.Queue, age time.Duration, n int) {
	q.Helper()
	var records []*kgo.Record
	for _, body := range testqueue.Jobs(n) {
		records = append(records, &kgo.Record{Topic: q.Topic, Value: []byte(body), Timestamp: time.Now().Add(-age)})
	}
	q.Produce(records...)
}

func logStart(q *testqueue.Queue, topic string) int64 {
	q.Helper()
	starts, err := q.Admin.ListStartOffsets(q.Context(), topic)
	testenv.Must(q.T, errors.Join(err, starts.Error()))
	return starts[topic][0].Offset
}

func applyRetention(q *testqueue.Queue, d *kafka.Driver) error {
	cfg := d.ConfigOf(q.T, q.Binding())
	return cfg.WithAdmin(q.Context(), func(ctx context.Context, adm *cluster.Admin) error { return retention.Apply(ctx, cfg, adm) })
}

// wantLogStart applies the retention now.
func wantLogStart(q *testqueue.Queue, want int64) {
	q.Helper()
	testenv.Must(q.T, applyRetention(q, q.NewDriver()))
	if got := logStart(q, q.Topic); got != want {
		q.Fatalf("the log starts at %d, want %d", got, want)
	}
}

func wantKept(q *testqueue.Queue, want string) {
	q.Helper()
	findings, err := q.NewDriver().CheckTrimming(q.Context(), q.Binding())
	testenv.Must(q.T, err)
	var got string
	for _, finding := range findings {
		got += finding.Message
	}
	if !strings.Contains(got, want) || (got == "") != (want == "") {
		q.Fatalf("the check says %q, want %q", got, want)
	}
}

func finishAndStop(q *testqueue.Queue, n int) {
	q.Helper()
	s, _, _ := q.Open()
	q.Done(s, q.Receive(s, n)...)
	q.Close(s)
}

// expire has the effect of offsets.retention.minutes without a member.
func expire(q *testqueue.Queue) {
	q.Helper()
	testqueue.Eventually(q, "the group is deleted", func() bool {
		_, err := q.Admin.DeleteGroup(q.Context(), q.Options.Group)
		return err == nil
	})
}

func inGroup(q *testqueue.Queue, suffix string) *testqueue.Queue {
	other := *q
	other.Options.Group += suffix
	return &other
}

func TestJobsOutlastTheBrokersRetentionUntilTheyAreFinished(t *testing.T) {
	t.Parallel()
	server := testkafka.StartSecured(t, "log.retention.ms=2000", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0")
	plain := testqueue.NewOn(t, server.Server, 1, kafka.Options{})
	q := withCreatedTopic(inGroup(plain, ""))
	events := inGroup(plain, "")
	events.Topic = eventsOf(plain, kafka.Options{}).Queue
	openPort(plain, eventsOf(plain, kafka.Options{Partitions: 1}))
	pushAged(q, 0, 20)
	pushAged(events, 0, 20)
	pushAged(plain, 0, 20)
	testqueue.Eventually(t, "the broker has emptied a topic that we have not created", func() bool { return logStart(q, plain.Topic) == 20 })
	finishAndStop(q, 15)
	q.Open()
	testqueue.Eventually(t, "a worker has deleted the finished jobs", func() bool { return logStart(q, q.Topic) == 15 })
	if start := logStart(q, events.Topic); start != 0 {
		t.Errorf("the broker has deleted %d events", start)
	}

	t.Run("with the documented ACLs", func(t *testing.T) { cleanerACLs(t, server) })
}

// cleanerACLs checks that records stay, and are reported, until the user has each of the role's ACLs.
func cleanerACLs(t *testing.T, server *testkafka.Secured) {
	q := withCreatedTopic(testqueue.NewOn(t, server.Server, 1, kafka.Options{}))
	pushAged(q, month, 5)
	open := func(user string, cleaner []testkafka.ACL) *kafka.Driver {
		server.AddUser(t, user, "secret")
		server.Allow(t, user, slices.Concat(documentedACLs(t, "consumer", q.Topic, q.Options.Group), cleaner)...)
		d, err := kafka.Open(testkafka.URL("kafka", server.SASL, user, "secret", "sasl=scram-sha-256"), q.Options)
		testenv.Must(t, err)
		t.Cleanup(func() { d.Close(context.Background()) })
		return d
	}
	testenv.Must(t, q.NewDriver().ApplyTopology(t.Context(), q.Binding()))
	s, err := open("worker", nil).OpenSource(t.Context(), q.Binding(), &testqueue.Notices{})
	testenv.Must(t, err)
	defer q.Close(s)
	q.Done(s, q.Receive(s, 5)...)
	acls := documentedACLs(t, "cleaner", q.Topic, q.Options.Group)
	for i := range acls {
		err := applyRetention(q, open("without-"+string(rune('a'+i)), slices.Delete(slices.Clone(acls), i, i+1)))
		if !setuperr.Is(err) || logStart(q, q.Topic) != 0 {
			t.Errorf("without %+v, the log starts at %d: %v", acls[i], logStart(q, q.Topic), err)
		}
	}
	wantKept(q, "the workers have not deleted")
	testenv.Must(t, applyRetention(q, open("cleaner", acls)))
	wantKept(q, "")
}

func TestOnlyOldRecordsThatEveryGroupHasFinishedAreDeleted(t *testing.T) {
	t.Parallel()
	q := withCreatedTopic(testqueue.New(t, 1, kafka.Options{}))
	pushAged(q, month, 10)
	pushAged(q, 6*24*time.Hour, 2)
	commit := func(offset int64) {
		at := kadm.Offsets{}
		at.AddOffset(q.Topic, 0, offset, -1)
		testqueue.Eventually(t, "the commit", func() bool { return q.Admin.CommitAllOffsets(t.Context(), q.Topic+"-theirs", at) == nil })
	}
	share := func(offset int64) {
		at := kadm.Offsets{}
		at.AddOffset(q.Topic, 0, offset, -1)
		testqueue.Eventually(t, "the share group's offset", func() bool {
			stored, err := q.Admin.AlterShareGroupOffsets(t.Context(), q.Topic+"-share", at)
			return err == nil && stored.Error() == nil
		})
	}
	commit(2)
	share(4)
	expired := inGroup(q, "-expired")
	finishAndStop(expired, 6)
	expire(expired)
	s, _, _ := q.Open()
	q.Done(s, q.Receive(s, 12)...)

	wantLogStart(q, 2)
	wantKept(q, "group "+q.Topic+"-theirs has not")
	commit(12)
	wantLogStart(q, 4)
	share(12)
	wantLogStart(q, 6)
	wantKept(q, "group "+expired.Options.Group+" has not")
	finishAndStop(expired, 6)
	wantLogStart(q, 10)
	wantKept(q, "")
}

func TestASubscriberThatHasYetToStartKeepsItsJobs(t *testing.T) {
	t.Parallel()
	q := withCreatedTopic(testqueue.New(t, 1, kafka.Options{}))
	pushAged(q, month, 3)
	late := inGroup(q, "-late")
	q.Subscriber.Peers = []string{late.Options.Group}
	finishAndStop(q, 3)
	// This service's config knows neither of them.
	third := inGroup(late, "-third")
	finishAndStop(third, 3)
	wantLogStart(third, 0)
	finishAndStop(late, 3)
	wantLogStart(third, 3)
}

func TestAnExistingTopicIsNeitherChangedNorTrimmed(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Server.SetTopicConfig(t, q.Topic, "retention.ms", "-1")
	pushAged(q, month, 3)
	s, _, _ := q.Open()
	q.Done(s, q.Receive(s, 3)...)
	wantLogStart(q, 0)
	wantKept(q, "")
	if got := q.Server.TopicConfigs(t, q.Topic)["retention.ms"]; got != "-1" {
		t.Errorf("retention.ms is %s", got)
	}
}

// subscriberOf returns a process with a queue of its own. Its peers subscribe to the topic too.
func subscriberOf(t *testing.T, events core.Binding, peers ...string) *testqueue.Queue {
	q := withCreatedTopic(testqueue.New(t, 1, kafka.Options{}))
	q.Subscribed = []core.Binding{events}
	q.Subscriber = core.Subscriber{Peers: peers, Topics: map[string][]string{events.Queue: peers}}
	return q
}

// agedEvents returns a topic that a publisher has created, and a queue that stands for it.
func agedEvents(t *testing.T, n int) (core.Binding, *testqueue.Queue) {
	q := testqueue.New(t, 1, kafka.Options{})
	events := eventsOf(q, kafka.Options{Partitions: 1})
	testenv.Must(t, q.NewDriver().ApplyTopology(t.Context(), events))
	q.Topic = events.Queue
	pushAged(q, month, n)
	return events, q
}

// wantEventsFrom applies the retention now, as the topic's publisher.
func wantEventsFrom(q *testqueue.Queue, events core.Binding, want int64) {
	q.Helper()
	cfg := q.NewDriver().ConfigOf(q.T, events)
	pause := retention.Try(q.Context(), cfg)
	if got := logStart(q, events.Queue); got != want || pause != retention.Interval {
		q.Fatalf("the events start at %d, want %d; the next try is in %s, and the log is %s", got, want, pause, q.Logs)
	}
}

func TestEventsStayUntilEverySubscriberHasFinishedThem(t *testing.T) {
	t.Parallel()
	events, topic := agedEvents(t, 6)
	mail := subscriberOf(t, events)
	billing := subscriberOf(t, events, mail.Options.Group)
	s, _, _ := billing.Open()
	billing.Done(s, billing.Receive(s, 6)...)
	testqueue.Eventually(t, "billing has named its peer", func() bool {
		state, err := billing.LastDriver.ConfigOf(t, billing.Binding()).ReadState(t.Context())
		return err == nil && state.Owner != nil
	})
	wantEventsFrom(topic, events, 0)
	finishAndStop(mail, 2)
	expire(mail)
	wantEventsFrom(topic, events, 2)
	finishAndStop(mail, 4)
	testenv.Must(t, applyRetention(billing, billing.LastDriver))
	if got := logStart(topic, events.Queue); got != 6 {
		t.Errorf("a subscriber leaves the finished events from %d", got)
	}
}

func TestAPublisherDeletesTheOldEventsThatOtherProgramsHaveRead(t *testing.T) {
	t.Parallel()
	events, topic := agedEvents(t, 5)
	pushAged(topic, 6*24*time.Hour, 1)
	commit := func(offset int64) {
		at := kadm.Offsets{}
		at.AddOffset(events.Queue, 0, offset, -1)
		testqueue.Eventually(t, "the commit", func() bool { return topic.Admin.CommitAllOffsets(t.Context(), events.Queue+"-theirs", at) == nil })
	}
	commit(3)
	openPort(topic, events)
	testqueue.Eventually(t, "the publisher has deleted the events that were read", func() bool { return logStart(topic, events.Queue) == 3 })
	commit(6)
	wantEventsFrom(topic, events, 5)
}

func TestASubscriberKeepsNoRecordsOfTopicsThatItDoesNotRead(t *testing.T) {
	t.Parallel()
	events, topic := agedEvents(t, 2)
	billing := subscriberOf(t, events, "mail")
	pushAged(billing, month, 3)
	finishAndStop(billing, 5)
	wantLogStart(billing, 3)

	billing.Subscribed = nil
	billing.Subscriber = core.Subscriber{}
	pushAged(topic, month, 2)
	pushAged(billing, month, 1)
	finishAndStop(billing, 1)
	expire(billing)
	wantEventsFrom(topic, events, 4)
}
