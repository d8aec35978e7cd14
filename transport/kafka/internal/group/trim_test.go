package group_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestFinishedRetriesAreDeleted(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Job("a"), testqueue.Job("b"))
	s, _, _ := q.Open()
	ds := q.Receive(s, 2)
	q.MustSettle(s, core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: []byte(testqueue.Job("a"))}, core.Settlement{D: ds[1], Verdict: core.VerdictRetry, Next: []byte(testqueue.Job("b"))})
	q.Done(s, q.Receive(s, 2)[:1]...) // the other one stays
	q.Close(s)
	left := q.Server.Records(t, q.Topics().Due())
	if len(left) != 1 {
		t.Errorf("%d records remain, want only the unfinished one", len(left))
	}
}

func TestARefusedTrimIsReportedAndNotRepeated(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	s, _, _ := q.Open()
	due := q.Topics().Due()
	q.Server.SetTopicConfig(t, due, "cleanup.policy", "compact")
	q.Produce(&kgo.Record{Topic: due, Key: []byte("a"), Value: []byte(testqueue.Job("a"))})
	described, err := q.Admin.ListTopics(t.Context(), due)
	if err != nil {
		t.Fatal(err)
	}
	goesOn := s.Trim(t.Context(), due, described[due].ID, 1)
	if goesOn || !q.Logs.Has("kafka.trim", "POLICY_VIOLATION") {
		t.Errorf("trimming goes on: %t; the log has:\n%s", goesOn, q.Logs)
	}
}

func TestRecreatedRetryTopicIsNotTrimmed(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	s, _, _ := q.Open()
	due := q.Topics().Due()
	before, err := q.Admin.ListTopics(t.Context(), due)
	if err != nil {
		t.Fatal(err)
	}
	q.DeleteTopic(due)
	if _, err := q.Admin.CreateTopic(t.Context(), 1, 1, nil, due); err != nil {
		t.Fatal(err)
	}
	q.ProduceFresh(&kgo.Record{Topic: due, Value: []byte(testqueue.Job("new"))})
	s.Trim(t.Context(), due, before[due].ID, 1)
	if n := len(q.Server.Records(t, due)); n != 1 {
		t.Errorf("%d records remain, want 1", n)
	}
}
