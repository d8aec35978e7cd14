package group_test

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestANewMemberStopsNoJobWhileALongOneRuns(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{RebalanceTimeout: 4 * testqueue.Timeout})
	q.Push(0, testqueue.Job("long"))
	q.Push(1, testqueue.Job("long"))
	first, _, _ := q.Open()
	long := q.Receive(first, 2)
	second, _, _ := q.Open()
	testqueue.Eventually(t, "the idle partitions have moved", func() bool {
		return len(second.Assigned(q.Topics().Due()))+len(second.Assigned(q.Topics().Tier(time.Minute))) == 2
	})

	q.Push(0, testqueue.Job("short"))
	q.Push(1, testqueue.Job("short"))
	q.Done(first, q.Expect(first, "short", "short")...)
	q.Done(first, long...)
	testqueue.Eventually(t, "a job partition has moved", func() bool { return len(second.Assigned(q.Topic)) == 1 })
	q.Push(second.Assigned(q.Topic)[0], testqueue.Job("next"))
	q.Expect(second, "next")
}

func TestAPostponedPartitionMovesAfterTheRebalanceTimeout(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{})
	q.Push(0, testqueue.Job("endless"))
	q.Push(1, testqueue.Job("endless"))
	first, _, _ := q.OpenWith(&testqueue.Notices{NeverDrain: true})
	held := q.Receive(first, 2)
	second, _, _ := q.Open()
	moved := q.Expect(second, "endless")[0]
	for i, err := range q.Settle(first, testqueue.AllDone(held...)...) {
		if errors.Is(err, core.ErrStale) != (held[i].Lane == moved.Lane) {
			t.Errorf("lane %s has moved, and a late result in %s gives %v", moved.Lane, held[i].Lane, err)
		}
	}
}
