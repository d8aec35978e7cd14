package kafka_test

import (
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

func storedIDs(q *testqueue.Queue, jobs []transport.StoredJob) (ids []string) {
	q.Helper()
	for _, stored := range jobs {
		job, err := core.Decode(stored.Body)
		if err != nil {
			q.Fatal(err)
		}
		ids = append(ids, job.ID)
	}
	return ids
}

func peekedIDs(q *testqueue.Queue, limit int) []string {
	q.Helper()
	jobs, err := q.NewDriver().Peek(q.Context(), q.Binding(), limit)
	if err != nil {
		q.Fatal(err)
	}
	return storedIDs(q, jobs)
}

func expectPeek(q *testqueue.Queue, limit int, want string) {
	q.Helper()
	got := strings.Join(peekedIDs(q, limit), " ")
	if got != want {
		q.Errorf("with limit %d, peek shows %q, want %q", limit, got, want)
	}
}

// jobRecords returns a record of one partition for each id.
func jobRecords(topic string, partition int32, ids string) (records []*kgo.Record) {
	for id := range strings.FieldsSeq(ids) {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(testqueue.Job(id))})
	}
	return records
}

func TestPeekSpreadsItsLimitAndCreatesNothing(t *testing.T) {
	t.Parallel()
	q := testqueue.NewInAnyTier(t, 1, kafka.Options{})
	a, b := addTable(q, "a", 3), addTable(q, "b", 1)
	q.Options.Topics = []string{a, b, table(q, "missing")}
	q.Produce(slices.Concat(jobRecords(a, 0, "a1 a2 a3 a4"), jobRecords(a, 2, "c1 c2"), jobRecords(b, 0, "b1 b2 b3"))...)
	expectPeek(q, 1, "b1")
	expectPeek(q, 4, "b1 b2 a1 c1")
	expectPeek(q, 8, "b1 b2 b3 a1 a2 a3 c1 c2")
	expectPeek(q, 100, "b1 b2 b3 a1 a2 a3 a4 c1 c2")
	existing, err := q.Admin.ListTopics(t.Context())
	if err != nil || existing.Has(q.Topics().Due()) || len(q.Server.Committed(t, q.Options.Group)) > 0 {
		t.Errorf("peek has created a topic or committed: %v", err)
	}
}

func TestPeekShowsOnlyUnfinishedJobsThatAreDue(t *testing.T) {
	t.Parallel()
	for _, order := range []core.RetryOrder{core.RetryRelaxed, core.RetryStrict} {
		t.Run(string(order), func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, kafka.Options{RetryOrder: order, DelayTiers: []time.Duration{10 * time.Minute}})
			q.Ordering = core.OrderingKey
			q.PushKeyed("running", "done", "waiting", "now")
			s, _, _ := q.Open()
			ds := q.Expect(s, "running", "done", "waiting", "now")
			q.MustSettle(s, testqueue.AllDone(ds[1])[0], testqueue.Retry(t, ds[2], 2, 5*time.Minute), testqueue.Retry(t, ds[3], 2, 0))
			q.Expect(s, "now")
			got := slices.Sorted(slices.Values(peekedIDs(q, 2)))
			if !slices.Equal(got, []string{"now", "running"}) {
				t.Errorf("peek shows %v", got)
			}
		})
	}
}

func TestPeekShowsTheNewestRecordsUntilAGroupHasStartedAtTheEnd(t *testing.T) {
	inEveryMode(t, func(t *testing.T, o kafka.Options) {
		o.Start = kafka.StartLatest
		q := newForeignQueue(t, 2, o)
		q.Push(0, testqueue.Jobs(200)...)
		transactional := q.Server.Client(t, kgo.TransactionalID(q.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, id := range []string{"t1", "t2", "t3", "aborted"} {
			if err := transactional.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := transactional.ProduceSync(t.Context(), jobRecords(q.Topic, 1, id)...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			if err := transactional.EndTransaction(t.Context(), id != "aborted"); err != nil {
				t.Fatal(err)
			}
		}
		expectPeek(q, 4, "j00198 j00199 t2 t3")
		s, _ := q.OpenSource(&testqueue.Notices{})
		q.Close(s)
		expectPeek(q, 4, "")
		q.Produce(jobRecords(q.Topic, 0, "new1 new2")...)
		expectPeek(q, 1, "new1")
	})
}
