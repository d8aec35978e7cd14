package group_test

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

func TestCrashCountsOnlyReservedRecordsAndShutdownNone(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession})
	q.Push(0, testqueue.Jobs(1000)...)
	s, _, _ := q.Open()
	q.Receive(s, 3)
	q.Close(s)
	s, notices, proxy := q.Open()
	for _, d := range q.Receive(s, 3) {
		if d.Found.N != 0 {
			t.Errorf("%s has crash count %d after a graceful shutdown", d.Ref, d.Found.N)
		}
	}
	if notices.Redelivered != 0 {
		t.Errorf("%d redeliveries were reported after a graceful shutdown", notices.Redelivered)
	}
	testqueue.Crash(proxy)
	s, notices, _ = q.Open()
	var ds []*core.Delivery
	for len(ds) < 1000 {
		some, err := s.Receive(t.Context(), 64)
		if err != nil {
			t.Fatal(err)
		}
		q.Done(s, some...)
		ds = append(ds, some...)
	}
	for i, d := range ds {
		switch far := i >= 100; { // far beyond the dispatch limit
		case i < 3 && d.Found.N != 1:
			t.Errorf("%s was in flight and has crash count %d, want 1", d.Ref, d.Found.N)
		case far && d.Found.N != 0:
			t.Fatalf("%s was never reserved and has crash count %d", d.Ref, d.Found.N)
		}
	}
	crashes := 0
	for _, d := range ds {
		crashes += min(d.Found.N, 1)
	}
	if notices.Redelivered != crashes {
		t.Errorf("%d redeliveries were reported, want %d", notices.Redelivered, crashes)
	}
}

func TestSecondCrashBlamesFewJobs(t *testing.T) {
	t.Parallel()
	const n = 120
	q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession})
	q.Push(0, testqueue.Jobs(n)...)
	s, _, proxy := q.Open()
	atOnce := s.MaxCrashedInFlight()
	q.Receive(s, n/2)
	testqueue.Crash(proxy)
	s, _, proxy = q.Open()
	q.Receive(s, 1)
	s.MaximizeLookahead()
	q.Receive(s, atOnce-1)
	q.ReceiveNothing(s, 300*time.Millisecond)
	testqueue.Crash(proxy)
	s, _, _ = q.Open()
	first := q.Receive(s, 1)
	suspected := int64(0)
	for _, c := range s.State().Crashes {
		if c.N >= group.PoisonThreshold {
			suspected += c.To - c.From
		}
	}
	if least, most := int64(atOnce), int64(2*atOnce); suspected < least || suspected > most {
		t.Errorf("%d jobs run alone after two crashes, want %d to %d", suspected, least, most)
	}
	q.Done(s, first...)
	for range n - 1 { // each finished job makes room for another
		q.Done(s, q.Receive(s, 1)...)
	}
}

func TestIsolatedJobCountsACrashOnlyIfItRan(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession})
	q.Push(0, testqueue.Job("suspect"), testqueue.Job("other"))
	s, _, proxy := q.Open()
	ds := q.Receive(s, 2)
	q.Produce(q.Topics().IsolatedCopy(group.RecordOf(ds[0]), []byte(testqueue.Job("counted"))))
	q.Done(s, ds[0])
	q.ReceiveNothing(s, 300*time.Millisecond) // while the other job is in flight
	q.Done(s, ds[1])
	q.Receive(s, 1) // without MarkAlone
	testqueue.Crash(proxy)
	for crashes := range 3 {
		s, _, proxy = q.Open()
		isolated := q.Receive(s, 1)[0]
		if !isolated.Charged || isolated.Found.N != crashes {
			t.Fatalf("isolated = %v, crash count = %d, want true and %d", isolated.Charged, isolated.Found.N, crashes)
		}
		if r := group.RecordOf(isolated); message.Due(r).Sub(r.Timestamp) < topics.PoisonDelay/2 {
			t.Fatal("the copy could run before its original is committed")
		}
		if err := s.MarkAlone(t.Context(), isolated); err != nil {
			t.Fatal(err)
		}
		if crashes < 2 {
			testqueue.Crash(proxy)
		}
	}
	q.Close(s) // counts no crash
	s, _, _ = q.Open()
	isolated := q.Receive(s, 1)[0]
	if isolated.Found.N != 2 {
		t.Errorf("crash count = %d after a graceful shutdown, want 2", isolated.Found.N)
	}
	q.Done(s, isolated)
}
