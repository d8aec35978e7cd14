package idle

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// newObserver returns an observer of the process seen, and of blind, whose driver cannot inspect.
func newObserver(t *testing.T) *Observer {
	transports := transport.Set{{Name: "memory", Schemes: []string{"memory"}}}
	cfg, err := config.Parse("consumer.yaml", []byte(`
transports: {a: {url: 'memory://a'}, b: {url: 'memory://b'}}
state: {store: memory}
processes: {seen: {transport: a, queue: q}, blind: {transport: b, queue: q}}
`), config.Options{Transports: transports})
	if err != nil {
		t.Fatal(err)
	}
	broker := drivertest.NewMemory(drivertest.Republishing())
	drivers := map[string]core.Driver{"a": broker.Open(), "b": struct{ core.Driver }{broker.Open()}}
	service, err := host.Open(cfg, host.Options{Transports: transports, Drivers: drivers, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { service.Close() })
	return NewObserver(service)
}

func TestIdleTakesTwoLooksAnIntervalApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, first := newObserver(t), time.Now()
		after := func(d time.Duration) Evidence {
			time.Sleep(d)
			return o.Observe(t.Context(), []string{"seen"})["seen"]
		}
		for _, pause := range []time.Duration{0, Interval / 2} {
			if got := after(pause); !got.EmptyAt.Equal(first) || !got.IdleAt.IsZero() {
				t.Errorf("within the interval: %+v", got)
			}
		}
		if got := after(Interval); !got.IdleAt.Equal(first) {
			t.Errorf("after the interval: %+v", got)
		}
		o.Observe(t.Context(), nil)
		if got := after(Interval); !got.IdleAt.IsZero() {
			t.Errorf("after it was left out: %+v", got)
		}
	})
}

func TestAQueueThatCannotBeSeenGivesNoEvidence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newObserver(t)
		for range 3 {
			for process, got := range o.Observe(t.Context(), []string{"blind", "unknown"}) {
				if got != (Evidence{}) {
					t.Errorf("%s: %+v", process, got)
				}
			}
			time.Sleep(Interval)
		}
	})
}
