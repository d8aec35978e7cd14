package share_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/share"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// newQueue creates a share queue with one partition. lock is the lock duration in milliseconds.
func newQueue(t *testing.T, lock string, o kafka.Options) *testqueue.Queue {
	t.Helper()
	o.Mode, o.SessionTimeout = kafka.ModeShare, testqueue.ShortSession
	q := testqueue.New(t, 1, o)
	testqueue.SetGroupConfig(t, q.Client, q.Options.Group, "share.record.lock.duration.ms", lock)
	return q
}

// unacknowledged returns the offsets that the share coordinator has not stored as finished.
func unacknowledged(q *testqueue.Queue) (offsets []int64) {
	q.Helper()
	shared := q.Server.ShareState(q, q.Options.Group, q.Topic)
	for _, r := range q.Server.Records(q, q.Topic) {
		if !shared.Has(r) {
			offsets = append(offsets, r.Offset)
		}
	}
	return offsets
}

func TestRecordsAreNotAcknowledgedImplicitly(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	const n = 20 // several fetches
	q.Push(0, testqueue.Jobs(n)...)
	s, _ := q.OpenSource(&testqueue.Notices{})
	ds := q.Receive(s, n)
	q.Done(s, ds[1:]...)
	q.ReceiveNothing(s, 300*time.Millisecond)
	if left := unacknowledged(q); !slices.Equal(left, []int64{0}) {
		t.Errorf("unacknowledged offsets: %v, want [0]", left)
	}
	q.Done(s, ds[0])
	if left := unacknowledged(q); len(left) > 0 {
		t.Errorf("unacknowledged offsets: %v", left)
	}
}

func TestCrashCountsAcquiredRecordsAndShutdownNone(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	const n = 4 // 2*n records with a crash count fit the 8 slots
	q.Push(0, testqueue.Jobs(n)...)
	s, _ := q.OpenSource(&testqueue.Notices{})
	q.Receive(s, 3)
	q.Close(s) // requeues to the due topic, which counts crashes itself
	if err := s.Close(t.Context()); err != nil {
		t.Errorf("closed again: %v", err)
	}
	q.Push(0, testqueue.Jobs(n)...)
	s, proxy := q.OpenSource(&testqueue.Notices{})
	for _, d := range q.Receive(s, 2*n) {
		if d.Found.N != 0 {
			t.Errorf("%s has crash count %d after a graceful shutdown", d.Ref, d.Found.N)
		}
	}
	testqueue.Crash(proxy)
	s, _ = q.OpenSource(&testqueue.Notices{})
	ds := q.Receive(s, 2*n)
	for _, d := range ds {
		if d.Found.N != 1 {
			t.Errorf("%s was in flight and has crash count %d, want 1", d.Ref, d.Found.N)
		}
		if !strings.HasPrefix(d.Ref, q.Topics().Due()+"/") {
			t.Errorf("%s was redelivered without a requeue, so it could reach the delivery count limit", d.Ref)
		}
	}
	for _, r := range q.Server.Records(t, q.Topics().Due()) {
		if message.Redeliveries(r) > 0 && message.Due(r).Sub(r.Timestamp) < topics.PoisonDelay/2 {
			t.Errorf("%s could run before its original is acknowledged", message.Ref(r))
		}
	}
	q.Done(s, ds...)
}

func TestDerivedJobIDSurvivesARequeue(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	q.Push(0, `{"jobType":"t"}`)
	s, _ := q.OpenSource(&testqueue.Notices{})
	first := q.Receive(s, 1)[0]
	q.Close(s) // requeues the job
	s, _ = q.OpenSource(&testqueue.Notices{})
	again := q.Receive(s, 1)[0]
	if got := again.Native.(core.Identifier).JobID(); got != first.ID || got == "" {
		t.Errorf("the job id is %q, then %q", first.ID, got)
	}
	q.Done(s, again)
}

func TestRecordIsNotAcknowledgedBeforeItsDeadLetterIsStored(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "4000", kafka.Options{})
	q.Push(0, testqueue.Jobs(2)...)
	s, _ := q.OpenSource(&testqueue.Notices{})
	ds := q.Receive(s, 2)
	dead := q.Topics().Dead()
	q.DeleteTopic(dead)
	item := core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: jobrun.ReasonFailed, At: time.Now()}}
	if err := q.Settle(s, item)[0]; err == nil {
		t.Fatal("settling succeeded without a dead-letter topic")
	}
	q.Done(s, ds[1])
	if left := unacknowledged(q); !slices.Equal(left, []int64{0}) {
		t.Errorf("unacknowledged offsets: %v, want [0]", left)
	}
	q.Server.AddTopic(t, dead, 1)
	testqueue.Eventually(t, "the dead letter is stored", func() bool { return q.Settle(s, item)[0] == nil })
	if left, n := unacknowledged(q), len(q.Server.Records(t, dead)); len(left) > 0 || n != 1 {
		t.Errorf("unacknowledged offsets %v and %d dead letters, want none and 1", left, n)
	}
}

func TestCloseReturnsWhileNoBrokerResponds(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	q.Push(0, testqueue.Job("a"))
	s, proxy := q.OpenSource(&testqueue.Notices{})
	q.Receive(s, 1)
	proxy.Stall(testproxy.ToClient)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	started := time.Now()
	if err := s.Close(ctx); err == nil {
		t.Error("Close returned nil although it requeued nothing")
	}
	if took := time.Since(started); took > 10*time.Second {
		t.Errorf("Close took %s", took)
	}
}

func TestStatsCountUnacknowledgedRecords(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	const n = 10
	q.Push(0, testqueue.Jobs(n)...)
	s, _ := q.OpenSource(&testqueue.Notices{})
	ds := q.Receive(s, 4)
	q.Done(s, ds[1:]...)
	d := q.LastDriver
	var stats core.QueueStats
	testqueue.Eventually(t, "stats report 6 ready, 1 in flight and a lag of 7", func() bool {
		var err error
		stats, err = d.Inspect(t.Context(), q.Binding())
		if err != nil {
			t.Fatal(err)
		}
		return stats.Ready != nil && *stats.Ready == 6 && *stats.InFlight == 1 && *stats.Lag == 7
	})
	sourcetest.MustSettle(t, s, core.VerdictDone, ds[0])
}

func TestMemberAcquiresFewRecordsBeyondItsSlots(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	q.Push(0, testqueue.Jobs(60)...) // one batch
	s, _ := q.OpenSource(&testqueue.Notices{})
	slots := q.Binding().Concurrency
	ds := q.Receive(s, slots)
	for range 30 {
		q.Done(s, ds[0])
		more, err := s.Receive(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		ds = append(ds[1:], more...)
		if held, most := s.(*share.Source).NumAcquired(), slots+slots/4-1; held > most {
			t.Fatalf("%d records are locked for %d slots, want %d at most", held, slots, most)
		}
	}
	if !s.Capabilities().NoPrefetch {
		t.Error("the engine may ask for more than it has slots")
	}
}

func TestRecreatedTopicIsConsumed(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	q.Push(0, testqueue.Job("old"))
	s, _ := q.OpenSource(&testqueue.Notices{})
	q.Done(s, q.Receive(s, 1)...)
	q.DeleteTopic(q.Topic)
	q.Server.AddTopic(t, q.Topic, 1)
	q.PushFresh(0, testqueue.Job("new"))
	q.Done(s, q.Receive(s, 1)...)
}

func TestCrashBlamesFewJobsBeyondTheSlots(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	const quick, n = 40, 120
	q.Push(0, testqueue.Jobs(n)...) // one batch
	slots := q.Binding().Concurrency
	slow := make(chan struct{}, slots)
	k := q.StartWorker(func(ctx context.Context, j *core.Job) error {
		if j.ID >= fmt.Sprintf("j%05d", quick) {
			slow <- struct{}{}
			<-ctx.Done()
		}
		return nil
	})
	for range slots { // after fast jobs, the engine would prefetch if it could
		<-slow
	}
	testqueue.Eventually(t, "the quick jobs are done", func() bool { return len(unacknowledged(q)) == n-quick })
	testqueue.Crash(k.Proxy)
	s, _ := q.OpenSource(&testqueue.Notices{})
	crashed := 0
	for _, d := range q.Receive(s, n-quick) {
		if d.Found.N > 0 {
			crashed++
		}
	}
	if most := slots + slots/4 - 1; crashed < slots || crashed > most {
		t.Errorf("%d jobs have a crash count, want %d to %d", crashed, slots, most)
	}
}
