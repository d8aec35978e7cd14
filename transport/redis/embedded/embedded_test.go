package embedded

import (
	"errors"
	"slices"
	"testing"

	"go.uber.org/goleak"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/testenv/everyoutcome"
	"github.com/goconsumer/consumer/transport/redis"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestEmbeddedRunsEveryOutcomeAndStopsClean(t *testing.T) {
	t.Parallel()
	for name, b := range map[string]core.Binding{
		"plain": {Priority: core.PriorityNone}, "levels": {Priority: core.PriorityLevels}, "fair": {FairBy: "type"}, "ordered": {Ordering: core.OrderingKey},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, err := New(redis.Options{})
			if err != nil {
				t.Fatal(err)
			}
			left := everyoutcome.Run(t, d, b)
			if *left.InFlight != 0 {
				t.Errorf("left: in flight %d", *left.InFlight)
			}
		})
	}
}

func TestEmbeddedReplaysDeadLetters(t *testing.T) {
	t.Parallel()
	d, err := New(redis.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close(t.Context()) }()
	b := core.Binding{Queue: "q"}
	_, pushErr := d.server.Lpush("job:dead:{q}", `{"job":{"jobId":"a","jobType":"t","payload":{}},"at":1,"reason":"failed"}`)
	store, storeErr := d.OpenDeadLetters(t.Context(), b)
	port, portErr := d.OpenPublisher(t.Context(), b)
	if err := errors.Join(pushErr, storeErr, portErr); err != nil {
		t.Fatal(err)
	}
	report, err := deadops.Replay(t.Context(), store, port, deadletter.Filter{}, deadops.ReplayOptions{})
	if keys := d.server.Keys(); err != nil || !slices.Equal(keys, []string{"dq:ready:{q}"}) {
		t.Errorf("%+v, %v, keys %v", report, err, keys)
	}
}
