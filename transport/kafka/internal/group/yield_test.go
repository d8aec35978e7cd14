package group_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// A process that only reads its job topics has its published jobs in the due topic.
func TestOrderedJobOfTheDueTopicYieldsInItsPosition(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Ordering = core.OrderingKey
	s, _, _ := q.Open()
	for _, id := range []string{"a1", "a2"} {
		q.Produce(&kgo.Record{Topic: q.Topics().Due(), Key: []byte("a"), Value: []byte(testqueue.Job(id))})
	}
	ds := q.Expect(s, "a1", "a2")
	job, err := core.DecodeAny(ds[0].Body)
	if err != nil {
		t.Fatal(err)
	}
	next := job.WithCheckpoint(core.Checkpoint{Value: []byte("7"), Saves: 1}).Append(nil)
	q.MustSettle(s,
		core.Settlement{D: ds[0], Verdict: core.VerdictRelease, Next: next, Progressed: true, KeepPosition: true},
		core.Settlement{D: ds[1], Verdict: core.VerdictRelease},
	)
	again := q.Receive(s, 2)[0]
	if string(again.Body) != string(next) || !again.Returned {
		t.Errorf("the next job is %s (returned: %t), want %s", again.Body, again.Returned, next)
	}
	q.Close(s)
	s, _, _ = q.Open()
	again = q.Receive(s, 2)[0]
	if again.Ref != ds[0].Ref || !again.Returned {
		t.Errorf("the next owner starts at %s (returned: %t), want %s", again.Ref, again.Returned, ds[0].Ref)
	}
}
