package group_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// newDefaultQueue has the order of a process that sets neither ordering nor retry_order.
func newDefaultQueue(t *testing.T, o kafka.Options) *testqueue.Queue {
	t.Helper()
	q := testqueue.New(t, 1, o)
	q.Ordering = core.OrderingKey
	q.RetryOrderIsAssumed = true
	return q
}

func keyedRecord(q *testqueue.Queue, key, id string) *kgo.Record {
	r := &kgo.Record{Topic: q.Topic, Value: []byte(testqueue.Job(id))}
	if key != "" {
		r.Key = []byte(key)
	}
	return r
}

// finishAll runs n jobs, none of which may have the blocked key.
func finishAll(q *testqueue.Queue, s core.Source, n int, blockedKey string) {
	q.Helper()
	ctx, cancel := context.WithTimeout(q.Context(), 4*testqueue.Timeout)
	defer cancel()
	for n > 0 {
		ds, err := s.Receive(ctx, n)
		if err != nil || len(ds) == 0 {
			q.Fatalf("%d jobs of other keys have not run: %v", n, err)
		}
		for _, d := range ds {
			if d.Key == blockedKey {
				q.Fatalf("%s has overtaken the retry of its key", d.Ref)
			}
		}
		q.Done(s, ds...)
		n -= len(ds)
	}
}

func TestOtherJobsPassThousandsBehindABlockedKey(t *testing.T) {
	t.Parallel()
	const burst, scattered, between = 6000, 900, 30
	q := newDefaultQueue(t, kafka.Options{})
	q.PushKeyed("a1")
	s, _, _ := q.Open()
	q.MustSettle(s, testqueue.Retry(t, q.Expect(s, "a1")[0], 7, 6*time.Hour))
	var records []*kgo.Record
	for range burst {
		records = append(records, keyedRecord(q, "a", "waits"))
	}
	for i := range scattered {
		records = append(records, keyedRecord(q, "a", "waits"), keyedRecord(q, fmt.Sprint("key", i), "passes"))
		for range between - 1 {
			records = append(records, keyedRecord(q, "", "passes"))
		}
	}
	q.Produce(records...)
	finishAll(q, s, scattered*between, "a")

	q.Close(s)
	q.PushKeyed("b1")
	s, _, _ = q.Open()
	q.Done(s, q.Expect(s, "b1")...)
	stats, err := q.Inspect()
	if err != nil || len(stats.Keys.Blocked) != 1 || stats.Keys.Blocked[0].Behind != burst+scattered || stats.Blocked != "" {
		t.Fatalf("the statistics have the keys %+v and the obstacle %q: %v", stats.Keys, stats.Blocked, err)
	}
	s = reopenWithRetriesDue(q, s)
	if d := q.Expect(s, "a1")[0]; d.Attempt != 7 {
		t.Errorf("the retry has attempt %d, want 7", d.Attempt)
	}
}

func TestStatisticsNameAPartitionThatItsBlockedKeysHaveStopped(t *testing.T) {
	t.Parallel()
	const keys = 400
	q := newDefaultQueue(t, kafka.Options{})
	var records []*kgo.Record
	for i := range keys {
		records = append(records, keyedRecord(q, fmt.Sprint(i), fmt.Sprint("job-", i)))
	}
	q.Produce(records...)
	w := q.StartWorker(testqueue.Fail, func(c *core.EngineConfig) {
		c.Retry.BaseDelay = time.Hour
		c.Retry.MaxDelay = time.Hour
	})
	testqueue.Eventually(t, "the partition is named", func() bool {
		stats, err := q.Inspect()
		return err == nil && strings.Contains(stats.Blocked, q.Topic+"/0 runs only its retries")
	})
	if n := w.Count(); n < 200 || n >= keys {
		t.Errorf("%d keys are blocked", n)
	}
}

func TestJobsWithoutAKeyDoNotShareTheLimitsOfStrictOrder(t *testing.T) {
	t.Parallel()
	const n = 1000
	q := newDefaultQueue(t, kafka.Options{})
	var records []*kgo.Record
	for range n {
		records = append(records, keyedRecord(q, "", "job"))
	}
	q.Produce(records...)
	s, _, _ := q.Open()
	var retries []core.Settlement
	for _, d := range q.Receive(s, n) {
		retries = append(retries, testqueue.Retry(t, d, 2, time.Hour))
	}
	q.MustSettle(s, retries...)
	if got, meta := q.Committed(q.Topic, 0); got.Base != n || len(meta.Retries)+len(meta.Records) > 0 {
		t.Errorf("committed %+v with %+v, want %d and no single record", got, meta, n)
	}
}

func TestCrashIsNotCountedAgainstTheJobsBehindAKey(t *testing.T) {
	t.Parallel()
	q := newDefaultQueue(t, kafka.Options{SessionTimeout: time.Second})
	q.Produce(keyedRecord(q, "a", "a1"), keyedRecord(q, "a", "a2"), keyedRecord(q, "", "free"))
	s, _, proxy := q.Open()
	q.Expect(s, "a1", "free")
	testqueue.Crash(proxy)
	s, _, _ = q.Open()
	running := q.Expect(s, "a1", "free")
	q.Done(s, running...)
	behind := q.Expect(s, "a2")[0]
	if running[0].Found.N != 1 || running[1].Found.N != 1 || behind.Found.N != 0 {
		t.Errorf("the crash counts are %d, %d and %d, want 1, 1 and 0", running[0].Found.N, running[1].Found.N, behind.Found.N)
	}
}

func TestOnlyPublishedJobsBlockTheirKeyBesideAnotherProgramsRecords(t *testing.T) {
	t.Parallel()
	q := newDefaultQueue(t, kafka.Options{})
	q.Decoder = format.Raw()
	q.PushKeyed("a1", "a2")
	s, _, _ := q.Open()
	ds := q.Expect(s, "a1", "a2")
	q.MustSettle(s, testqueue.Retry(t, ds[0], 2, time.Hour))
	q.Done(s, ds[1])
	if got, _ := q.Committed(q.Topic, 0); got.Base != 2 {
		t.Errorf("committed %+v, want 2", got)
	}
	for _, id := range []string{"b1", "b2"} {
		q.Produce(&kgo.Record{Topic: q.Topics().Due(), Key: []byte("b"), Value: []byte(testqueue.Job(id))})
	}
	q.MustSettle(s, testqueue.Retry(t, q.Expect(s, "b1")[0], 2, 300*time.Millisecond))
	q.Done(s, q.Expect(s, "b1")...)
	q.Done(s, q.Expect(s, "b2")...)
}

func TestCheckpointOfABlockingJobReachesTheNextOwnerAndEndsWithTheJob(t *testing.T) {
	t.Parallel()
	q := newDefaultQueue(t, kafka.Options{})
	q.PushKeyed("a1", "a2")
	s, _, _ := q.Open()
	retry := testqueue.Retry(t, q.Expect(s, "a1")[0], 2, time.Hour)
	retry.Checkpoint = &core.Checkpoint{Value: []byte(`{"row": "<7>"}`), Saves: 3}
	q.MustSettle(s, retry)
	s = reopenWithRetriesDue(q, s)
	d := q.Expect(s, "a1")[0]
	kept := d.Native.(core.CheckpointKeeper).KeptCheckpoint()
	if kept == nil || kept.Saves != 3 || string(kept.Value) != string(retry.Checkpoint.Value) {
		t.Fatalf("the next owner has the checkpoint %+v", kept)
	}
	q.Done(s, d)
	q.Expect(s, "a2")
	q.Close(s)
	if left := q.State().Checkpoints; len(left) > 0 {
		t.Errorf("the state topic keeps %v", left)
	}
}
