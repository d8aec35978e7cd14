package history

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const hostConfig = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes: {p: {transport: broker, queue: p}, q: {transport: broker, queue: q}}
`

// withHost runs a host with the given config, which has completed three jobs of p.
func withHost(t *testing.T, yaml string, test func(*testing.T, *sim.World, *sim.Service)) {
	t.Parallel()
	sim.Run(t, func(t *testing.T, w *sim.World) {
		w.Config, w.Features = yaml, []sim.Feature{sim.With(New)}
		broker, registry := w.AddBroker("broker", drivertest.Republishing()), core.NewRegistry()
		if err := registry.Handle("t", func(context.Context, *core.Job) error { return nil }); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			broker.Push("p", []byte(`{"jobType":"t"}`))
		}
		h := w.Start(sim.Program{Registry: registry})
		sim.Advance(3 * time.Second)
		test(t, w, h.Service)
	})
}

func TestClientReadsTheJobsAndBacklogsOfHosts(t *testing.T) {
	withHost(t, hostConfig, func(t *testing.T, w *sim.World, _ *sim.Service) {
		client := w.OpenForTest(sim.Program{Role: host.RoleClient})
		got, err := sim.Part[*Feature](client).Read(t.Context(), Query{Process: "p", ProcessPoints: true, ByType: true})
		if err != nil || got.Scope != ScopeFleet || got.Total.Completed != 3 || len(got.Processes) != 1 || got.Types[0].Type != "t" {
			t.Fatalf("got %+v, %v", got, err)
		}
		if points := got.Processes[0].Points; len(points) == 0 || points[len(points)-1].Ready == nil {
			t.Errorf("the points are %+v", points)
		}
		live, err := sim.Part[*Feature](client).Live(t.Context(), []string{"p"})
		if err != nil || live["p"].Completed != 3 {
			t.Errorf("the live figures are %+v: %v", live, err)
		}
	})
}

func TestWrongQueriesAreRefused(t *testing.T) {
	withHost(t, hostConfig, func(t *testing.T, w *sim.World, service *sim.Service) {
		if _, err := sim.Part[*Feature](service).Read(t.Context(), Query{Range: "1y"}); !errors.Is(err, host.ErrInvalid) {
			t.Errorf("an unknown range gives %v", err)
		}
		withoutQueues := w.OpenForTest(sim.Program{Role: host.RoleClient, Config: &config.Config{}})
		if _, err := sim.Part[*Feature](withoutQueues).Read(t.Context(), Query{}); !errors.Is(err, host.ErrInvalid) {
			t.Errorf("a client without queues gives %v", err)
		}
	})
}

func TestHostWithoutAStateStoreKeepsItsOwnHistoryAndThatOfItsChildren(t *testing.T) {
	withHost(t, strings.Replace(hostConfig, "state: {store: memory}", "", 1), func(t *testing.T, _ *sim.World, service *sim.Service) {
		parent := sim.Part[*Feature](service).Attachment()
		parent.Relayed(&core.Event{Kind: eventkind.Finished, Process: "p", Outcome: core.OutcomeSuccess})
		parent.Relayed(&core.Event{Kind: eventkind.StuckReturned, Process: "p", Outcome: core.OutcomeSuccess})
		sim.Advance(flushInterval)
		got, err := sim.Part[*Feature](service).Read(t.Context(), Query{})
		if err != nil || got.Scope != ScopeHost || got.Total.Completed != 4 {
			t.Errorf("got %+v of the scope %s: %v", got.Total, got.Scope, err)
		}
		if _, err := sim.Part[*Feature](service).Live(t.Context(), nil); !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("live figures give %v", err)
		}
	})
}
