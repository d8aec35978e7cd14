package group_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

func newStrictQueue(t *testing.T, o kafka.Options) *testqueue.Queue {
	t.Helper()
	o.RetryOrder = core.RetryStrict
	q := testqueue.New(t, 1, o)
	q.Ordering = core.OrderingKey
	return q
}

func TestRetryBlocksItsKeyAcrossACrash(t *testing.T) {
	t.Parallel()
	const delay = 4 * time.Second
	q := newStrictQueue(t, kafka.Options{SessionTimeout: time.Second})
	q.PushKeyed("a1", "a2", "b1", "a3", "b2")
	s, _, proxy := q.Open()
	ds := q.Expect(s, "a1", "b1")
	due := time.Now().Add(delay)
	q.MustSettle(s, testqueue.Retry(t, ds[0], 2, delay))
	q.Done(s, ds[1])
	q.Done(s, q.Expect(s, "b2")...)
	testqueue.Crash(proxy)
	s, _, _ = q.Open()
	a1 := q.Expect(s, "a1")[0]
	if early := time.Until(due); early > 0 {
		t.Errorf("the retry came %s early", early)
	}
	if a1.Attempt != 2 || a1.Found.N != 0 {
		t.Errorf("the retry has attempt %d and crash count %d, want 2 and 0", a1.Attempt, a1.Found.N)
	}
	third := testqueue.Retry(t, a1, 3, 300*time.Millisecond)
	due = time.Now().Add(third.Delay)
	q.MustSettle(s, third)
	a1 = q.Expect(s, "a1")[0]
	if early := time.Until(due); early > 0 {
		t.Errorf("the third attempt came %s early", early)
	}
	if a1.Attempt != 3 || string(a1.Body) != string(third.Next) {
		t.Errorf("the same owner delivered attempt %d as %s, want 3 and %s", a1.Attempt, a1.Body, third.Next)
	}
	q.Done(s, a1)
	q.Done(s, q.Expect(s, "a2")...)
	q.Done(s, q.Expect(s, "a3")...)
	if got, meta := q.Committed(q.Topic, 0); got.Base != 5 || len(meta.Retries) > 0 {
		t.Errorf("committed %+v with retries %v, want 5 and none", got, meta.Retries)
	}
	if n := len(q.Server.Records(t, q.Topics().Due())); n != 0 {
		t.Errorf("the due topic has %d retries", n)
	}
}

func TestRetryBlocksItsKeyAcrossARebalance(t *testing.T) {
	t.Parallel()
	const delay = 6 * time.Second
	q := testqueue.New(t, 2, kafka.Options{RetryOrder: core.RetryStrict})
	q.Ordering = core.OrderingKey
	for partition := range int32(2) {
		for _, name := range []string{"a1", "a2"} {
			q.Produce(&kgo.Record{Topic: q.Topic, Partition: partition, Key: []byte("a"), Value: []byte(testqueue.Job(name))})
		}
	}
	first, _, _ := q.Open()
	due := time.Now().Add(delay)
	for _, d := range q.Receive(first, 2) {
		q.MustSettle(first, testqueue.Retry(t, d, 2, delay))
	}
	second, _, _ := q.Open()
	testqueue.Eventually(t, "each has a partition", func() bool { return len(first.Assigned(q.Topic)) == 1 && len(second.Assigned(q.Topic)) == 1 })
	for _, s := range []*group.Source{first, second} {
		a1 := q.Expect(s, "a1")[0]
		if early := time.Until(due); early > 0 || a1.Attempt != 2 || a1.Found.N != 0 {
			t.Errorf("%s has attempt %d and crash count %d, and is %s early", a1.Ref, a1.Attempt, a1.Found.N, early)
		}
		q.Done(s, a1)
		q.Done(s, q.Expect(s, "a2")...)
	}
}

func TestGroupSwitchesBetweenStrictAndRelaxedOrder(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	q.PushKeyed("a1", "a2", "b1")
	s, _, _ := q.Open()
	a1 := q.Expect(s, "a1", "b1")[0]
	due := time.Now().Add(2 * time.Second)
	q.MustSettle(s, testqueue.Retry(t, a1, 2, time.Until(due)))
	q.Close(s)
	q.Options.RetryOrder = core.RetryRelaxed
	s, _, _ = q.Open()
	all := q.Receive(s, 3)
	if early := time.Until(due); early > 0 {
		t.Errorf("the retry came %s early", early)
	}
	slices.SortFunc(all, func(a, b *core.Delivery) int { return strings.Compare(a.Ref, b.Ref) })
	a1, b1 := all[0], all[2]
	if a1.Attempt != 2 {
		t.Errorf("the retry came as attempt %d, want 2", a1.Attempt)
	}
	q.Done(s, all[1])
	q.MustSettle(s, testqueue.Retry(t, a1, 3, 0))
	a1 = q.Expect(s, "a1")[0]
	if !strings.HasPrefix(a1.Ref, q.Topics().Due()) {
		t.Errorf("in relaxed order the retry came from %s", a1.Ref)
	}
	q.Done(s, a1)
	q.Close(s)
	q.Options.RetryOrder = core.RetryStrict
	s, _, _ = q.Open()
	again := q.Expect(s, "b1")[0]
	if again.Found.N != 0 || again.Ref != b1.Ref {
		t.Errorf("%s has crash count %d after a graceful shutdown", again.Ref, again.Found.N)
	}
	q.Done(s, again)
	if got, _ := q.Committed(q.Topic, 0); got.Base != 3 {
		t.Errorf("committed %+v, want 3", got)
	}
}

func TestRawBodyKeepsItsAttemptsAcrossARestart(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	q.Produce(&kgo.Record{Topic: q.Topic, Key: []byte("a"), Value: []byte("first")}, &kgo.Record{Topic: q.Topic, Key: []byte("a"), Value: []byte("second")})
	wrapped := func(c *core.EngineConfig) {
		c.DefaultJobType = "t"
		c.Retry = core.RetryPolicy{Type: core.RetryFixed, MaxAttempts: 3, BaseDelay: 300 * time.Millisecond}
	}
	var ran []string
	busy := func(_ context.Context, j *core.Job) error {
		ran = append(ran, fmt.Sprint(string(j.Payload), " ", j.Attempt)) // one at a time
		return errors.New("busy")
	}
	first := q.StartWorker(busy, wrapped)
	testqueue.Eventually(t, "an attempt has run", func() bool { return first.Count() > 0 })
	if err := first.Stop(); err != nil {
		t.Fatal(err)
	}
	second := q.StartWorker(busy, wrapped)
	testqueue.Eventually(t, "the others have run", func() bool { return first.Count()+second.Count() == 6 })
	want := []string{`{"value":"first"} 1`, `{"value":"first"} 2`, `{"value":"first"} 3`, `{"value":"second"} 1`, `{"value":"second"} 2`, `{"value":"second"} 3`}
	if !slices.Equal(ran, want) {
		t.Errorf("ran: %q, want %q", ran, want)
	}
}

func TestInPlaceRetryKeepsItsCounters(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	q.PushKeyed("a1", "a2")
	s, _, _ := q.Open()
	d := q.Expect(s, "a1")[0]
	j, err := core.Decode(d.Body)
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Meta.Set("deferred", 7); err != nil {
		t.Fatal(err)
	}
	q.MustSettle(s, core.Settlement{D: d, Verdict: core.VerdictDefer, Next: j.Append(nil), Delay: time.Minute})
	stats, err := q.LastDriver.Inspect(t.Context(), q.Binding())
	if err != nil || *stats.Ready != 1 || *stats.Delayed != 1 || *stats.Lag != 2 {
		t.Errorf("stats are %d ready, %d delayed, lag %d, %v; want 1, 1 and 2", *stats.Ready, *stats.Delayed, *stats.Lag, err)
	}
	s = reopenWithRetriesDue(q, s)
	d = q.Expect(s, "a1")[0]
	if d.Attempt != 1 || d.Deferred != 7 || d.Crashes != 0 || string(d.Body) != testqueue.Job("a1") {
		t.Errorf("Attempt = %d, Deferred = %d, Crashes = %d: %s", d.Attempt, d.Deferred, d.Crashes, d.Body)
	}
	j.Attempt = 4 // the engine takes the attempt from the delivery
	q.MustSettle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Job: j, Reason: jobrun.ReasonExhausted, At: time.Now()}})
	q.Done(s, q.Expect(s, "a2")...)
	dead := q.Server.Records(t, q.Topics().Dead())
	if len(dead) != 1 || string(dead[0].Value) != string(j.Append(nil)) {
		t.Errorf("the dead letters are %v, want %s", dead, j.Append(nil))
	}
}

// reopenWithRetriesDue hands the partition to a new source, with its in-place retries due.
func reopenWithRetriesDue(q *testqueue.Queue, s *group.Source) *group.Source {
	q.Helper()
	s.MakeRetriesDue()
	q.Close(s)
	next, _, _ := q.Open()
	return next
}

func TestRejectedDeadLetterBlocksItsKey(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	s, _, _ := q.Open()
	q.Server.SetTopicConfig(t, q.Topics().Dead(), topics.ConfigMaxBytes, "1000")
	q.PushKeyed("a1", "a2", "b1")
	ds := q.Expect(s, "a1", "b1")
	dead := core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: jobrun.ReasonFailed, Error: testqueue.RandomHex(1500), At: time.Now()}}
	if err := q.Settle(s, dead)[0]; err == nil {
		t.Fatal("a dead letter that is too large was stored")
	}
	q.Done(s, ds[1])
	q.ReceiveNothing(s, 300*time.Millisecond)
	dead.Dead.Error = "no"
	q.MustSettle(s, dead)
	q.Done(s, q.Expect(s, "a2")...)
}

func TestRecordsBehindARetryHaveAMemoryLimit(t *testing.T) {
	t.Parallel()
	const window, n = 10, 400
	q := newStrictQueue(t, kafka.Options{Window: window})
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: q.Topic, Key: []byte("a"), Value: []byte(strings.Replace(testqueue.Job(fmt.Sprintf("a%03d", i)), `"n":`, `"x":"`+testqueue.RandomHex(32<<10)+`","n":`, 1))})
	}
	records[n-1].Key = []byte("b")
	q.Produce(records...)
	s, _, _ := q.Open()
	first := q.Expect(s, "a000")[0]
	q.MustSettle(s, testqueue.Retry(t, first, 2, time.Hour))
	testqueue.Eventually(t, "the partition is paused", func() bool { return s.FetchPaused() && !s.State().HasRoom })
	if p := s.State(); p.Blocked != p.Unfinished-1 {
		t.Errorf("%+v, want all but one record blocked", p)
	}
	q.ReceiveNothing(s, 500*time.Millisecond)
	s = reopenWithRetriesDue(q, s)
	var ran []string
	for range n {
		d := q.Receive(s, 1)[0]
		j, err := core.Decode(d.Body)
		if err != nil {
			t.Fatal(err)
		}
		if d.Key == "a" {
			ran = append(ran, j.ID)
		}
		q.Done(s, d)
	}
	if !slices.IsSorted(ran) {
		t.Errorf("the jobs ran in the order %v", ran)
	}
}

func TestRetryBlocksThePartitionUnderPartitionOrdering(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	q.Ordering = core.OrderingPartition
	q.PushKeyed("a1", "b1", "c1")
	s, _, _ := q.Open()
	a1 := q.Expect(s, "a1")[0]
	q.ReceiveNothing(s, 200*time.Millisecond)
	q.MustSettle(s, testqueue.Retry(t, a1, 2, 500*time.Millisecond))
	for _, name := range []string{"a1", "b1", "c1"} {
		q.Done(s, q.Expect(s, name)...)
	}
}

func TestJobsWithoutAKeyAreRetriedInRelaxedOrder(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	keyed := strings.Replace(testqueue.Job("b"), `"meta":{}`, `"meta":{"partitionKey":"k"}`, 1)
	q.Push(0, testqueue.Job("a"), keyed, testqueue.Job("c"))
	s, _, _ := q.Open()
	ds := q.Expect(s, "a", "b", "c")
	q.MustSettle(s, testqueue.Retry(t, ds[0], 2, time.Hour), testqueue.Retry(t, ds[1], 2, time.Hour))
	q.Done(s, ds[2])
	got, meta := q.Committed(q.Topic, 0)
	if got.Base != 1 || len(meta.Retries) != 1 || meta.Retries[0].Offset != 1 {
		t.Errorf("committed %+v with retries %v, want one retry at offset 1", got, meta.Retries)
	}
}

func TestDispatchWaitsForItsReservationCommit(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	q.PushKeyed("a1", "a2", "b1")
	s, _, proxy := q.Open()
	testqueue.Eventually(t, "all records are loaded", func() bool { return s.State().Next == 3 })
	proxy.Stall(testproxy.ToServer)
	q.ReceiveNothing(s, 300*time.Millisecond)
	proxy.Resume(testproxy.ToServer)
	ds := q.Expect(s, "a1", "b1")
	_, meta := q.Committed(q.Topic, 0)
	if want := []offsets.CrashRecord{{Offset: 0, InFlight: true}, {Offset: 2, InFlight: true}}; !slices.Equal(meta.Records, want) {
		t.Errorf("committed reservations %+v, want %+v", meta.Records, want)
	}
	q.MustSettle(s, testqueue.Retry(t, ds[0], 2, 0))
	q.Expect(s, "a1")
	_, meta = q.Committed(q.Topic, 0)
	if len(meta.Retries) != 1 || meta.Retries[0].Attempt != 2 || !meta.Records[0].InFlight {
		t.Errorf("committed before the second attempt: %+v, %+v", meta.Retries, meta.Records)
	}
}
