package group_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

func TestMalformedRecordsBecomeDeadLetters(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	bad := [][]byte{nil, {}, []byte("{"), {0xff, 0xfe}, []byte("[1]")}
	for _, value := range bad {
		q.Produce(testqueue.Record(q.Topic, value))
	}
	q.Push(0, testqueue.Job("good"))
	k := q.StartWorker(testqueue.Succeed)
	testqueue.Eventually(t, "the good job has run and everything is committed", func() bool {
		got, _ := q.Committed(q.Topic, 0)
		return len(k.Runs("good")) == 1 && got.Base == int64(len(bad)+1)
	})
	dead := q.Server.Records(t, q.Topics().Dead())
	if len(dead) != len(bad) || k.Count() != 1 {
		t.Fatalf("%d dead letters and %d runs, want %d and 1", len(dead), k.Count(), len(bad))
	}
	seen := map[string]string{}
	for _, r := range dead {
		source, _ := message.Header(r, message.HeaderOrigin)
		if reason, _ := message.Header(r, message.HeaderReason); reason != jobrun.ReasonMalformed {
			t.Errorf("the dead letter of %s has the reason %q", source, reason)
		}
		seen[source] = fmt.Sprintf("%q %v", r.Value, r.Value == nil)
	}
	for i, value := range bad {
		if got, want := seen[fmt.Sprintf("%s/0/%d", q.Topic, i)], fmt.Sprintf("%q %v", value, value == nil); got != want {
			t.Errorf("the dead letter of offset %d is %s (null?), want %s", i, got, want)
		}
	}
}

func TestDeadLetterKeepsItsSourcePartition(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 6, kafka.Options{})
	q.Push(5, testqueue.Job("a"))
	q.StartWorker(func(context.Context, *core.Job) error { return core.Fail(errors.New("no")) })
	testqueue.Eventually(t, "the job is settled", func() bool {
		got, _ := q.Committed(q.Topic, 5)
		return got.Base == 1
	})
	r := q.Server.Records(t, q.Topics().Dead())[0]
	if source, _ := message.Header(r, message.HeaderOrigin); source != q.Topic+"/5/0" {
		t.Errorf("its source is %s", source)
	}
}

func TestMissingDeadLetterTopicLeavesTheJobUncommitted(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Jobs(2)...)
	s, n, _ := q.Open()
	ds := q.Receive(s, 2)
	q.DeleteTopic(q.Topics().Dead())
	item := core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: jobrun.ReasonFailed, At: time.Now()}}
	started := time.Now()
	if err := q.Settle(s, item)[0]; err == nil {
		t.Fatal("settling succeeded without a dead-letter topic")
	}
	if took := time.Since(started); took > 2*producer.SettleTimeout {
		t.Errorf("the result took %s", took)
	}
	if n.Status().Ready {
		t.Error("the source is ready although producing fails")
	}
	q.Done(s, ds[1])
	if got, _ := q.Committed(q.Topic, 0); got.Base != 0 {
		t.Errorf("committed %+v, want 0: the job is not settled", got)
	}
	q.Server.AddTopic(t, q.Topics().Dead(), 1)
	testqueue.Eventually(t, "the dead letter is stored", func() bool { return q.Settle(s, item)[0] == nil })
	if n := len(q.Server.Records(t, q.Topics().Dead())); n != 1 {
		t.Errorf("%d dead letters, want 1", n)
	}
}

func TestRecreatedDeadLetterTopicNeedsNoRestart(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	k := q.StartWorker(func(_ context.Context, j *core.Job) error {
		if j.ID != "good" {
			return core.Fail(errors.New("no"))
		}
		return nil
	})
	dead := q.Topics().Dead()
	q.Push(0, testqueue.Job("first")) // the client caches the topic id
	testqueue.Eventually(t, "a dead letter is stored", func() bool {
		got, _ := q.Committed(q.Topic, 0)
		return got.Base == 1
	})
	q.DeleteTopic(dead)
	q.Push(0, testqueue.Job("fails"), testqueue.Job("good"))
	testqueue.Eventually(t, "the status names the missing topic", func() bool {
		status := k.Engine.Status()
		return !status.Ready && strings.Contains(status.Reason, dead)
	})
	testqueue.Eventually(t, "the other job is committed above it", func() bool {
		got, _ := q.Committed(q.Topic, 0)
		return got.Base == 1 && slices.Equal(got.Finished, []offsets.Range{{From: 2, To: 3}})
	})
	q.Server.AddTopic(t, dead, 1)
	made := time.Now()
	testqueue.Eventually(t, "the dead letter is stored and committed", func() bool {
		got, _ := q.Committed(q.Topic, 0)
		return got.Base == 3
	})
	if took := time.Since(made); took > 10*time.Second {
		t.Errorf("stored %s after the topic was created", took)
	}
	if n := len(q.Server.Records(t, dead)); n != 1 || k.Count() != 3 {
		t.Errorf("%d dead letters and %d runs, want 1 and 3", n, k.Count())
	}
	testqueue.Eventually(t, "the engine is ready again", func() bool { return k.Engine.Status().Ready })
}

func TestOversizedDeadLetterWaitsForAHigherLimit(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	dead := q.Topics().Dead()
	q.Server.AddTopic(t, dead, 1, "max.message.bytes=2000", "retention.ms=-1")
	q.Push(0, testqueue.Job(testqueue.RandomHex(4000)), testqueue.Job("small"))
	s, n, _ := q.Open()
	ds := q.Receive(s, 2)
	deadLetter := func(d *core.Delivery) error {
		return q.Settle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: jobrun.ReasonFailed, At: time.Now()}})[0]
	}
	if err := deadLetter(ds[0]); !errors.Is(err, core.ErrTooLarge) || !strings.Contains(err.Error(), dead) || !strings.Contains(err.Error(), "raise its max.message.bytes") {
		t.Errorf("got %v, want advice to raise the size limit of topic %s", err, dead)
	}
	if err := deadLetter(ds[1]); err != nil {
		t.Errorf("the other dead letter: %v", err)
	}
	if status := n.Status(); !status.Ready {
		t.Errorf("the source is not ready: %s", status.Reason)
	}
	q.Server.SetTopicConfig(t, dead, topics.ConfigMaxBytes, "20000")
	testqueue.Eventually(t, "the dead letter is stored", func() bool { return deadLetter(ds[0]) == nil })
	if got := q.Server.Records(t, dead); len(got) != 2 {
		t.Errorf("there are %d dead letters, want 2", len(got))
	}
	if got, _ := q.Committed(q.Topic, 0); got.Base != 2 {
		t.Errorf("committed %+v, want 2", got)
	}
}
