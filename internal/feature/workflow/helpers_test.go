package workflow

import (
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/inserts"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/tracing"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const baseConfig = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes:
  p: {transport: broker, queue: p, types: [t], max_size: 2KiB}`

// open returns the workflows of a client with the process p, and its broker.
func open(t testing.TB, backend state.Backend) (*Workflows, *drivertest.Memory) {
	world := sim.New(t)
	world.Config, world.Features = baseConfig, []sim.Feature{sim.With(New, inserts.New, fleet.New, addresses.New, reconcile.New, tracing.New)}
	broker := world.AddBroker("broker", drivertest.Republishing())
	service := world.OpenForTest(sim.Program{State: backend})
	w, err := sim.Part[*Workflows](service).Ready()
	testenv.Must(t, err)
	return w, broker
}

func newStep(name string, needs ...string) Step {
	return Step{Name: name, Process: "p", Needs: needs, Outgoing: core.Outgoing{Job: &core.Job{V: 1, Type: "t", Attempt: 1}}}
}
