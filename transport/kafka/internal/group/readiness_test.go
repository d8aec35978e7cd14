package group_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func cutAt(request kmsg.Key) func(testkafka.Message) testproxy.Action {
	return func(m testkafka.Message) testproxy.Action {
		if m.Request == request {
			return testproxy.Cut
		}
		return testproxy.Pass
	}
}

func TestSourceGetsReadyAfterAFailedCommitThatIsNotRepeated(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Job("a"))
	s, notices, proxy := q.Open()
	q.MustSettle(s, testqueue.Retry(t, q.Receive(s, 1)[0], 2, 0))
	q.Done(s, q.Receive(s, 1)...)

	proxy.FilterMessages(cutAt(kmsg.OffsetCommit))
	err := s.RevokeAllRetryTopics(t.Context())
	if err == nil || notices.Status().Ready {
		t.Fatalf("the final commit has returned %v, and the status is %+v", err, notices.Status())
	}
	proxy.FilterMessages(nil)
	testqueue.Eventually(t, "the source is ready", func() bool { return notices.Status().Ready })
}

func TestSourceGetsReadyAfterAFailedRetryThatIsNotRepeated(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Job("a"))
	s, notices, proxy := q.Open()
	d := q.Receive(s, 1)[0]

	proxy.FilterMessages(cutAt(kmsg.Produce))
	err := q.Settle(s, testqueue.Retry(t, d, 2, 0))[0]
	if err == nil || notices.Status().Ready {
		t.Fatalf("the retry has returned %v, and the status is %+v", err, notices.Status())
	}
	proxy.FilterMessages(nil)
	q.Done(s, d)
	testqueue.Eventually(t, "the source is ready", func() bool { return notices.Status().Ready })
}
