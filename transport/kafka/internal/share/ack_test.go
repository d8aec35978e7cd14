package share

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

func TestAcksAreStaleAfterShutdown(t *testing.T) {
	t.Parallel()
	s := newSource(t.Context(), &queue.Config{}, nil)
	s.cancelAcks()
	var results []error
	accept := func() {
		s.queueAck(ack{&acquired{}, kgo.AckAccept, func(err error) { results = append(results, err) }})
	}
	accept()
	s.ackLoop()
	accept()
	if len(results) != 2 || !errors.Is(results[0], core.ErrStale) || !errors.Is(results[1], core.ErrStale) {
		t.Errorf("got %v, want ErrStale twice", results)
	}
}

func TestRecordIsSettledOnce(t *testing.T) {
	t.Parallel()
	s := newSource(t.Context(), &queue.Config{}, nil)
	c := &acquired{}
	var stale error
	s.settle(c, nil, kgo.AckAccept, func(error) {})
	s.settle(c, nil, kgo.AckRelease, func(err error) { stale = err }) // the source closes meanwhile
	if len(s.unsentAcks) != 1 || !errors.Is(stale, core.ErrStale) {
		t.Errorf("%d acks are queued and the second settlement got %v, want 1 and ErrStale", len(s.unsentAcks), stale)
	}
}

func TestNextPollClearsAFetchError(t *testing.T) {
	t.Parallel()
	status := &lastStatus{}
	s := newSource(t.Context(), &queue.Config{}, status)
	s.cancelFetch()
	s.retries.Health.SetJoined(health.Jobs, true)
	s.retries.Health.SetJoined(health.Retries, true)
	fetch := func(err error) {
		s.acquire(kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: "orders", Partitions: []kgo.FetchPartition{{Err: err}}}}}})
	}
	fetch(kerr.UnknownTopicID)
	if status.Ready {
		t.Error("ready despite a fetch error")
	}
	fetch(context.DeadlineExceeded)
	if !status.Ready {
		t.Errorf("not ready after a poll without errors: %s", status.Reason)
	}
}

// lastStatus records the latest status of a source.
type lastStatus struct {
	core.Notices
	core.Status
}

func (n *lastStatus) State(s core.Status) { n.Status = s }
