package group_test

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func awaitIdle(t *testing.T, sources ...*group.Source) {
	t.Helper()
	for _, s := range sources {
		testqueue.Eventually(t, "both members have stopped fetching", s.Idle)
	}
}

func TestIdleSourceRunsEachJobAndRetryOnce(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{})
	s, _, _ := q.Open()
	awaitIdle(t, s)
	q.Push(1, testqueue.Job("a"))
	a := q.Expect(s, "a")[0]
	q.Push(1, testqueue.Job("b")) // the client fetches a again, and then b
	q.Done(s, q.Expect(s, "b")...)
	awaitIdle(t, s)
	q.MustSettle(s, testqueue.Retry(t, a, 2, time.Millisecond))
	q.Done(s, q.Expect(s, "a")...)
	q.ReceiveNothing(s, time.Second)
}

func TestFirstJobDoesNotWaitForTheMembersOwnFetch(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	s, _, _ := q.Open()
	s.BlockOwnFetches()
	for _, name := range []string{"a", "b"} {
		awaitIdle(t, s)
		q.Push(0, testqueue.Job(name))
		q.Done(s, q.Expect(s, name)...)
	}
}

func TestIdleSourceTakesOverPartitions(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{})
	staying, _, _ := q.Open()
	leaving, _, _ := q.Open()
	testqueue.Eventually(t, "each has a partition", func() bool { return len(leaving.Assigned(q.Topic)) == 1 })
	awaitIdle(t, staying, leaving)
	number := leaving.Assigned(q.Topic)[0]
	q.Close(leaving)
	testqueue.Eventually(t, "one has both", func() bool { return len(staying.Assigned(q.Topic)) == 2 })
	awaitIdle(t, staying)
	q.Push(number, testqueue.Job("a"))
	q.Expect(staying, "a")
}

func TestIdleSourceSurvivesAnOutage(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	s, n, proxy := q.Open()
	awaitIdle(t, s)
	proxy.Stall(testproxy.ToClient)
	q.Push(0, testqueue.Job("a"))
	testqueue.Crash(proxy)
	testqueue.Eventually(t, "the source is not ready", func() bool { return !n.Status().Ready })
	proxy.Resume(testproxy.ToClient)
	proxy.Refuse(false)
	q.Expect(s, "a")
}

func TestSharedFetchIsIgnoredUnlessItContinuesThePartition(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Job("a"))
	s, _, _ := q.Open()
	q.Done(s, q.Expect(s, "a")...)
	for what, change := range map[string]func(*group.IdleFetch){
		"a later offset":     func(f *group.IdleFetch) { f.Offset++ },
		"another topic id":   func(f *group.IdleFetch) { f.TopicID[0]++ },
		"another partition":  func(f *group.IdleFetch) { f.Partition++ },
		"a new leader epoch": func(f *group.IdleFetch) { f.RecordEpoch++ },
	} {
		s.InjectIdleFetch(change)
		if next := s.State().Next; next != 1 {
			t.Fatalf("with %s, the partition moved to offset %d", what, next)
		}
	}
	s.InjectIdleFetch(func(*group.IdleFetch) {})
	if next := s.State().Next; next != 2 {
		t.Errorf("the next record moved the partition to offset %d", next)
	}
}
