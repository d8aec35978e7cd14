package group_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestEvictedMemberProducesNothing(t *testing.T) {
	t.Parallel()
	for _, protocol := range []kafka.Protocol{kafka.ProtocolClassic, kafka.ProtocolNext} {
		t.Run(string(protocol), func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession, Protocol: protocol})
			if protocol == kafka.ProtocolNext {
				testqueue.ShortSessions(t, q.Client, q.Options.Group)
			}
			q.Push(0, testqueue.Job("a"), testqueue.Job("b"))
			first, _, proxy := q.Open()
			ds := q.Receive(first, 2)
			proxy.Stall(testproxy.ToServer)
			proxy.Refuse(true)
			second, _, _ := q.Open()
			q.Done(second, q.Receive(second, 2)...)
			results := make(chan error, 2)
			first.Settle([]core.Settlement{
				{D: ds[0], Verdict: core.VerdictRetry, Next: []byte(testqueue.Job("a"))},
				{D: ds[1], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Raw: ds[1].Body, Reason: jobrun.ReasonFailed, At: time.Now()}},
			}, func(_ int, err error) { results <- err })
			proxy.Refuse(false)
			proxy.Resume(testproxy.ToServer)
			for range 2 {
				if err := <-results; !errors.Is(err, core.ErrStale) {
					t.Errorf("late settlement: %v, want ErrStale", err)
				}
			}
			for _, topic := range []string{q.Topics().Due(), q.Topics().Dead()} {
				if n := len(q.Server.Records(t, topic)); n > 0 {
					t.Errorf("%d records of late results are in %s", n, topic)
				}
			}
		})
	}
}

func TestFinalCommitDoesNotConfirmTheAssignment(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Job("a"))
	s, _, _ := q.Open()
	result := make(chan error, 1)
	if err := s.ConfirmWithFinalCommit(t.Context(), q.Receive(s, 1)[0], func(err error) { result <- err }); err != nil {
		t.Fatal(err)
	}
	if err := <-result; !errors.Is(err, core.ErrStale) {
		t.Errorf("got %v, want ErrStale", err)
	}
}

func TestSlowHandlerKeepsItsPartition(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession, RebalanceTimeout: 2 * time.Second})
	q.Push(0, testqueue.Job("slow"))
	first := q.StartWorker(func(ctx context.Context, _ *core.Job) error {
		select {
		case <-time.After(2*testqueue.ShortSession + time.Second): // longer than the session and rebalance timeouts
			return nil
		case <-ctx.Done():
			return core.Fail(ctx.Err()) // a result that comes too late
		}
	})
	var joins atomic.Int64
	testqueue.Eventually(t, "the handler runs in a stable group", func() bool {
		described, err := q.Admin.DescribeGroups(t.Context(), q.Topics().Group)
		g := described[q.Topics().Group]
		return err == nil && g.State == "Stable" && len(g.Members) == 2 && first.Engine.Running() == 1 && first.Engine.Status().Ready
	})
	first.Proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if m.Request == kmsg.JoinGroup {
			joins.Add(1)
		}
		return testproxy.Pass
	})
	testqueue.Eventually(t, "the handler has ended", func() bool { return len(first.Runs("slow")) == 1 })
	if n := joins.Load(); n > 0 {
		t.Errorf("%d JoinGroup messages, want none", n)
	}
	if first.Runs("slow")[0].Cause != nil {
		t.Errorf("the handler of the only member was cancelled: %v", first.Runs("slow")[0].Cause)
	}
	testqueue.Eventually(t, "its result is committed", func() bool {
		got, _ := q.Committed(q.Topic, 0)
		return got.Base == 1
	})
}
