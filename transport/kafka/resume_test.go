package kafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestAGroupResumesAfterItsOffsetsHaveExpired(t *testing.T) {
	t.Parallel()
	for _, start := range []kafka.Start{kafka.StartEarliest, kafka.StartLatest} {
		t.Run(string(start), func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, kafka.Options{Start: start, RetryOrder: core.RetryStrict})
			q.Ordering = core.OrderingKey
			s, _, _ := q.Open()
			q.PushKeyed("a1", "b1", "c1")
			ds := q.Expect(s, "a1", "b1", "c1")
			q.Done(s, ds[0], ds[2])
			q.MustSettle(s, testqueue.Retry(t, ds[1], 4, time.Millisecond))
			q.Close(s)
			q.PushKeyed("d1")
			expire(q)

			stats, err := q.Inspect()
			if err != nil || *stats.Ready != 2 {
				t.Errorf("%d jobs are ready, want 2: %v", *stats.Ready, err)
			}
			s, _, _ = q.Open()
			if d := q.Expect(s, "b1", "d1")[0]; d.Attempt != 4 {
				t.Errorf("the retry has attempt %d, want 4", d.Attempt)
			}
		})
	}
}

func TestTheOffsetsOfARunningGroupAndOfAMoveAreSaved(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession})
	q.PushKeyed("a", "b", "c")
	s, _, proxy := q.Open()
	q.Done(s, q.Expect(s, "a")...)
	topics, err := q.Admin.ListTopics(t.Context(), q.Topic)
	testenv.Must(t, err)
	testqueue.Eventually(t, "the offset is saved", func() bool {
		commit, _ := q.State().Commit(q.Topic, topics[q.Topic].ID, 0)
		return commit.At == 1
	})
	testqueue.Crash(proxy)
	expire(q)
	wantWaiting(t, q.NewDriver(), q.Binding(), "b", "c")
	drainJobs(q, 1)
	expire(q)
	wantWaiting(t, q.NewDriver(), q.Binding(), "c")
}

func TestOnlyARenamedProcessIsRefused(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	old := q.Options.Group
	q.Subscriber = core.Subscriber{MayBeRenamed: true, Handlers: []string{"bill", "refund"}}
	q.PushKeyed("a")
	running, _, _ := q.Open()
	q.Done(running, q.Expect(running, "a")...)
	testqueue.Eventually(t, "the owner is saved", func() bool { return q.State().Owner != nil })

	unnamed := inGroup(q, "")
	unnamed.Options.Group = ""
	want := func(isRefused bool, change func(*core.Binding)) {
		t.Helper()
		b := q.Binding()
		b.Process = old + "-new"
		change(&b)
		rename, err := unnamed.NewDriver().FindRename(t.Context(), b)
		if err != nil || (rename != nil) != isRefused || (isRefused && !strings.Contains(rename.Choices, `kafka.group: "`+old+`"`)) {
			t.Errorf("got %+v, %v; want a refusal: %t", rename, err, isRefused)
		}
	}
	renamed := func(b *core.Binding) { b.Subscriber.Handlers = []string{"refund", "added"} }
	otherService := func(b *core.Binding) { b.Subscriber.Handlers = []string{"mail"} }
	check := func() {
		want(true, renamed)
		want(false, otherService)
		want(false, func(b *core.Binding) { b.Subscriber.Peers = []string{old} })
		want(false, func(b *core.Binding) { b.Options = kafka.Options{Group: b.Process} })
		want(false, func(b *core.Binding) { b.Options = kafka.Options{Topics: []string{q.Topic + "-other"}} })
	}
	check()
	q.Close(running)
	expire(q)
	check()

	t.Log("an earlier release has no state topic")
	q.PushKeyed("b")
	finishAndStop(q, 1)
	q.DeleteTopic(q.Topics().State())
	want(true, otherService)
}
