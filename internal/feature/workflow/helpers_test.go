package workflow

import (
	"context"
	"log/slog"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// borrowed makes a store the backend of another.
type borrowed struct{ store *state.Store }

func (b borrowed) Run(ctx context.Context, script *state.Script, calls []state.Call) ([]string, error) {
	return b.store.Run(ctx, script, calls...)
}

func (borrowed) Close() error { return nil }

// open returns the workflows of a client with the process p, and its broker.
func open(t testing.TB, store *state.Store) (*Workflows, *drivertest.Memory) {
	broker, transports := drivertest.NewMemory(drivertest.Republishing()), transport.Set{{Name: "memory", Schemes: []string{"memory"}}}
	cfg, err := config.Parse("consumer.yaml", []byte(`
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes:
  p: {transport: broker, queue: p, types: [t], max_size: 2KiB}`), config.Options{Transports: transports})
	must(t, err)
	service, err := host.Open(cfg, host.Options{
		Transports: transports, Drivers: map[string]core.Driver{"broker": broker.Open()}, StateBackend: borrowed{store},
		Features: []host.Feature{Feature}, Logger: slog.New(slog.DiscardHandler),
	})
	must(t, err)
	t.Cleanup(service.Close)
	w, err := Of(service)
	must(t, err)
	return w, broker
}

func newStep(name string, needs ...string) Step {
	return Step{Name: name, Process: "p", Needs: needs, Outgoing: core.Outgoing{Job: &core.Job{V: 1, Type: "t", Attempt: 1}}}
}
