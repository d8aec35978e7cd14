package tracking

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres"
)

var transports = transport.Set{postgres.Transport()}

// open returns the service of a host. A store replaces the one in the config.
func open(t *testing.T, yaml string, store tracking.Store) *sim.Service {
	t.Helper()
	cfg, err := config.Parse("consumer.yaml", []byte(yaml), config.Options{Transports: transports})
	testenv.Must(t, err)
	cfg.Tracking.Store = store
	registry := core.NewRegistry()
	testenv.Must(t, registry.Handle("t", func(context.Context, *core.Job) error { return nil }))
	service, err := sim.OpenRoles(cfg, host.Options{
		Role: host.RoleHost, Transports: transports, Registry: registry, Logger: slog.New(slog.DiscardHandler),
	})
	if err == nil {
		err = service.Attach(sim.With(New, fleet.New, addresses.New, reconcile.New))
	}
	testenv.Must(t, err)
	t.Cleanup(service.Close)
	return service
}

func TestHostStopsIfTheStoreLacksItsTables(t *testing.T) {
	t.Parallel()
	server := testsql.Start(t, testsql.Postgres, "-c", "fsync=off")
	empty := server.Empty(t).URL
	yaml := fmt.Sprintf(`
transports: {broker: {url: '%s'}, store: {url: '%s'}}
tracking: {transport: store}
processes: {p: {transport: broker, queue: p}}
`, server.TransportURL(t), empty)
	driver, err := postgres.Open(empty, postgres.Options{})
	testenv.Must(t, err)
	t.Cleanup(func() { testenv.Must(t, driver.Close(context.Background())) })

	for name, store := range map[string]tracking.Store{"from the config": nil, "from Go": tracking.NewPostgresStore(driver)} {
		t.Run(name, func(t *testing.T) {
			service := open(t, yaml, store)
			runner, err := service.Runner.NewHost(service.Config().Processes, host.RunOptions{})
			testenv.Must(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err = runner.Run(ctx)
			if !setuperr.Is(err) || !strings.Contains(err.Error(), "tracking store") || !strings.Contains(err.Error(), "consumer db migrate") {
				t.Errorf("error = %v, want the advice to migrate", err)
			}
		})
	}
}
