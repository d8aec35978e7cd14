package keylimit

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const labConfig = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes:
  play:
    transport: broker
    queue: play
    concurrency_limit: {limit: 2, by: meta.tenantId}
    rate_limit: {limit: 10, per: 1m, by: type}
  plain: {transport: broker, queue: plain}
`

// lab has programs with the feature and a fleet. It stands in for the feature that recalls jobs.
type lab struct {
	*sim.World
	client *Feature
	play   *config.Process

	mu        sync.Mutex
	postponed []*core.Job
	recalls   []string // for each recall, the keys of the jobs that it chose
	failures  int      // of the next recalls
}

func simulate(t *testing.T, test func(*testing.T, *lab)) {
	t.Parallel()
	sim.Run(t, func(t *testing.T, w *sim.World) {
		l := &lab{World: w}
		w.AddBroker("broker", drivertest.Republishing())
		w.Config = labConfig
		w.Features = []sim.Feature{sim.With(fleet.New), sim.With(func(deps Deps) *Feature {
			deps.Waiting = l
			return New(deps)
		})}
		l.client = l.openClient()
		l.play = l.client.Config().Process("play")
		test(t, l)
	})
}

func (l *lab) openClient() *Feature { return sim.Part[*Feature](l.OpenForTest(sim.Program{})) }

// startHost returns once the host has read the values.
func (l *lab) startHost(p sim.Program) *Feature {
	p.Registry = core.NewRegistry()
	testenv.Must(l.T, p.Registry.Handle("*", func(context.Context, *core.Job) error { return nil }))
	f := sim.Part[*Feature](l.Start(p).Service)
	sim.Advance(time.Minute)
	return f
}

func (l *lab) set(key string, v Value) {
	l.T.Helper()
	testenv.Must(l.T, l.client.Set(l.T.Context(), l.play, key, v))
}

func TestHostsFollowTheValuesThatAClientSets(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		source := l.startHost(sim.Program{}).SourceOf(l.play)
		expect := func(want Values) {
			t.Helper()
			sim.Advance(spreadTime)
			if err := source.Refresh(t.Context()); err != nil || !maps.Equal(*source.Known(), want) {
				t.Errorf("the host has %v (%v), want %v", *source.Known(), err, want)
			}
		}
		l.set("a", Value{Rate: 5})
		l.set("b", Value{Concurrency: 1, Rate: 5, Per: time.Hour})
		expect(Values{"a": {Rate: 5, Per: time.Minute}, "b": {Concurrency: 1, Rate: 5, Per: time.Hour}})

		l.set("b", Value{Concurrency: 3})
		testenv.Must(t, l.client.Reset(t.Context(), "play", "a"))
		expect(Values{"b": {Concurrency: 3}})
	})
}

func TestOnlyAProcessWithKeysHasASource(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		if l.client.SourceOf(l.client.Config().Process("plain")) != nil {
			t.Error("a process without limits has a source")
		}
		first := l.client.SourceOf(l.play)
		if first == nil || l.client.SourceOf(l.play) != first {
			t.Error("the limiters of a process do not share a source")
		}
	})
}

func TestAKeyHasABoundedLength(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		for length, want := range map[int]error{0: host.ErrInvalid, maxKeyBytes: nil, maxKeyBytes + 1: host.ErrInvalid} {
			if err := l.client.Set(t.Context(), l.play, strings.Repeat("k", length), Value{Rate: 1}); !errors.Is(err, want) {
				t.Errorf("a key of %d bytes gives %v, want %v", length, err, want)
			}
		}
	})
}

func TestWithoutAFleetNoValueAppliesOrChanges(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		l.set("a", Value{Rate: 5})
		l.Config = strings.Replace(labConfig, "store: memory", "store: memory, fleet: false", 1)
		alone := l.openClient()
		if values, err := alone.Read(t.Context(), "play"); err != nil || len(values) != 0 || alone.SourceOf(l.play) != nil {
			t.Errorf("got %v and %v, or a source", values, err)
		}
		if err := alone.Reset(t.Context(), "play", "a"); !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("a reset gives %v", err)
		}
		if values, err := l.client.Read(t.Context(), "play"); err != nil || len(values) != 1 {
			t.Errorf("the store has %v (%v) after a refused reset", values, err)
		}
	})
}
