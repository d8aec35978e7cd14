package group_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestRetentionLossIsLoggedAtAssignment(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Jobs(10)...)
	s, _, _ := q.Open()
	q.Done(s, q.Receive(s, 2)...)
	q.Close(s)
	deleteBelow(q, 5)
	s, _, _ = q.Open()
	if first := q.Receive(s, 1)[0]; first.Ref != q.Topic+"/0/5" {
		t.Errorf("received %s first, want offset 5", first.Ref)
	}
	if !q.Logs.Has("level=ERROR", "partition=0", "deleted 3 records") {
		t.Errorf("the deleted records were not logged: %s", q.Logs)
	}
}

func deleteBelow(q *testqueue.Queue, offset int64) {
	q.Helper()
	at := kadm.Offsets{}
	at.AddOffset(q.Topic, 0, offset, -1)
	if _, err := q.Admin.DeleteRecords(q.Context(), at); err != nil {
		q.Fatal(err)
	}
}

func TestRetentionLossIsLoggedWhileConsuming(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{Window: 1})
	for range 40 {
		q.Push(0, testqueue.RandomBytes(64<<10))
	}
	s, n, _ := q.Open()
	held := q.Receive(s, 1)
	testqueue.Eventually(t, "the partition is paused", s.FetchPaused)
	deleteBelow(q, 38)
	for len(held) > 0 {
		mustSettleOrStale(q, s, held...)
		held = q.Receive(s, 1)
		if held[0].Ref == q.Topic+"/0/38" {
			break
		}
	}
	if !q.Logs.Has("level=ERROR", "kafka.offset", "partition=0") {
		t.Errorf("the deleted records were not logged: %s", q.Logs)
	}
	mustSettleOrStale(q, s, held...)
	q.Done(s, q.Receive(s, 1)...)
	testqueue.Eventually(t, "the source is ready", func() bool { return n.Status().Ready })
}

func mustSettleOrStale(q *testqueue.Queue, s *group.Source, ds ...*core.Delivery) {
	q.Helper()
	for _, err := range q.Settle(s, testqueue.AllDone(ds...)...) {
		if err != nil && !errors.Is(err, core.ErrStale) {
			q.Fatal(err)
		}
	}
}

func TestRecreatedTopicIsReadFromItsStart(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Jobs(5)...)
	s, _, _ := q.Open()
	q.Done(s, q.Receive(s, 5)...)
	q.Close(s)
	old, _ := q.Server.Committed(t, q.Topics().Group).Lookup(q.Topic, 0)
	if _, err := q.Admin.DeleteTopic(t.Context(), q.Topic); err != nil {
		t.Fatal(err)
	}
	testqueue.Eventually(t, "the topic is gone", func() bool {
		existing, err := q.Admin.ListTopics(t.Context(), q.Topic)
		return err == nil && existing[q.Topic].Err != nil
	})
	q.Client.PurgeTopicsFromClient(q.Topic)
	q.Server.AddTopic(t, q.Topic, 1)
	testqueue.Eventually(t, "records can be produced", func() bool {
		return q.Client.ProduceSync(t.Context(), &kgo.Record{Topic: q.Topic, Value: []byte(testqueue.Job("new"))}).FirstErr() == nil
	})
	for range 6 {
		q.Push(0, testqueue.Job("new"))
	}
	at := kadm.Offsets{} // imitates a late commit or an admin tool
	at.Add(kadm.Offset{Topic: q.Topic, Partition: 0, At: old.At, LeaderEpoch: -1, Metadata: old.Metadata})
	if err := q.Admin.CommitAllOffsets(t.Context(), q.Topics().Group, at); err != nil {
		t.Fatal(err)
	}
	s, _, _ = q.Open()
	if first := q.Receive(s, 1)[0]; first.Ref != q.Topic+"/0/0" {
		t.Errorf("received %s first, want offset 0", first.Ref)
	}
	if !q.Logs.Has("level=ERROR", "recreated") {
		t.Errorf("the recreated topic was not logged: %s", q.Logs)
	}
}

// reportTruncation injects the client's error for a truncated log.
func reportTruncation(q *testqueue.Queue, s *group.Source, at int64) {
	s.InjectFetchError(&kgo.ErrDataLoss{Topic: q.Topic, Partition: 0, ConsumedTo: at + 1, ResetTo: at})
}

func refs(ds []*core.Delivery) []string {
	out := make([]string, len(ds))
	for i, d := range ds {
		out[i] = d.Ref
	}
	return out
}

func TestTruncationRerunsUnfinishedAndLaterRecords(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Jobs(10)...)
	s, n, _ := q.Open()
	ds := q.Receive(s, 10)
	q.Done(s, ds[0], ds[2], ds[5], ds[8])
	reportTruncation(q, s, 6)
	again := q.Receive(s, 7)
	if got, want := refs(again), refs([]*core.Delivery{ds[1], ds[3], ds[4], ds[6], ds[7], ds[8], ds[9]}); !slices.Equal(got, want) {
		t.Errorf("received %v after the truncation, want %v", got, want)
	}
	for _, d := range again {
		if d.Found.N != 0 {
			t.Errorf("%s has crash count %d, want 0", d.Ref, d.Found.N)
		}
	}
	if errs := q.Settle(s, testqueue.AllDone(ds[1])...); !errors.Is(errs[0], core.ErrStale) {
		t.Errorf("settling a delivery from before the truncation: %v, want ErrStale", errs[0])
	}
	if !q.Logs.Has("level=ERROR", "kafka.offset", "partition=0", "truncated at offset 6", "goes_on_at=1") {
		t.Errorf("the truncation was not logged: %s", q.Logs)
	}
	q.Done(s, again...)
	q.Push(0, testqueue.Job("later"))
	q.Done(s, q.Receive(s, 1)...)
	if got, _ := q.Committed(q.Topic, 0); got.Base != 11 || len(got.Finished) != 0 {
		t.Errorf("committed %+v, want 11", got)
	}
	testqueue.Eventually(t, "the source is ready", func() bool { return n.Status().Ready })
}

func TestTruncationKeepsEarlierInPlaceRetries(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{RetryOrder: core.RetryStrict})
	q.Ordering = core.OrderingPartition
	q.Push(0, testqueue.Jobs(3)...)
	s, _, _ := q.Open()
	first := q.Receive(s, 1)[0]
	next, err := core.Decode(first.Body)
	if err != nil {
		t.Fatal(err)
	}
	next.Attempt = 3
	q.MustSettle(s, core.Settlement{D: first, Verdict: core.VerdictRetry, Next: next.Append(nil), Delay: 500 * time.Millisecond})
	reportTruncation(q, s, 2)
	ds := q.Receive(s, 1)
	if ds[0].Ref != first.Ref || ds[0].Attempt != 3 {
		t.Errorf("received %s first, in attempt %d; want %s in attempt 3", ds[0].Ref, ds[0].Attempt, first.Ref)
	}
	for offset := range 3 {
		if ds[0].Ref != message.Ref(&kgo.Record{Topic: q.Topic, Offset: int64(offset)}) {
			t.Errorf("received %s at position %d", ds[0].Ref, offset)
		}
		if q.Done(s, ds...); offset < 2 {
			ds = q.Receive(s, 1)
		}
	}
}

func TestTransientOffsetOutOfRangeLosesNothing(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Jobs(4)...)
	s, n, _ := q.Open()
	ds := q.Receive(s, 4)
	q.Done(s, ds[1])
	s.InjectFetchError(kerr.OffsetOutOfRange)
	testqueue.Eventually(t, "the offset is reset", func() bool { return q.Logs.Has("kafka.offset", "goes_on_at=4") })
	q.Push(0, testqueue.Job("later"))
	later := q.Receive(s, 1)
	if got, _ := q.Committed(q.Topic, 0); got.Base != 0 || !slices.Equal(got.Finished, []offsets.Range{{From: 1, To: 2}}) {
		t.Errorf("committed %+v, want 0 and 1", got)
	}
	q.Done(s, ds[0], ds[2], ds[3], later[0])
	if got, _ := q.Committed(q.Topic, 0); got.Base != 5 {
		t.Errorf("committed %+v, want 5", got)
	}
	testqueue.Eventually(t, "the source is ready", func() bool { return n.Status().Ready })
}
