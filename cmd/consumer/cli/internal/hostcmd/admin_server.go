package hostcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"reflect"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes/admin"
)

// adminServer runs the admin HTTP server and applies config reloads to it. It is not safe for
// concurrent use.
type adminServer struct {
	service *wiring.Service

	config *config.Admin // nil = not listening
	server *admin.Server
	stop   func()
}

// configure applies new settings. If the new address cannot be bound, it restores the old one.
func (a *adminServer) configure(to *config.Admin) error {
	before := a.config
	switch {
	case reflect.DeepEqual(before, to):
		return nil
	case before != nil && to != nil && before.Listen == to.Listen:
		if err := a.server.SetTokens(to.Token, namedTokens(to)); err != nil {
			return err
		}
		a.server.SetReadOnly(to.ReadOnly)
		a.config = to
		return nil
	}
	// The old server closes first, because the new one may need its port.
	a.close()
	if err := a.open(to); err != nil {
		return errors.Join(err, a.open(before))
	}
	return nil
}

// open starts the server, unless cfg is nil.
func (a *adminServer) open(cfg *config.Admin) error {
	if cfg == nil {
		return nil
	}
	server, err := listenAdmin(a.service, *cfg)
	if err != nil {
		return err
	}
	a.config = cfg
	a.server = server
	a.stop = wait.Start(context.Background(), func(ctx context.Context) {
		if err := server.Serve(ctx); err != nil {
			a.service.Logger().Error("admin.failed", "error", err)
		}
	})
	return nil
}

// listenAdmin binds the admin server of a service and of its host, if it has one.
func listenAdmin(service *wiring.Service, cfg config.Admin) (*admin.Server, error) {
	settings := admin.Config{
		Listen: cfg.Listen, ReadOnly: cfg.ReadOnly, Logger: service.Logger(),
		Client: wiring.NewHandle(func() (*wiring.Service, error) { return service, nil }),
	}
	if exporter, isHost := service.Runner.Exporter().(*metrics.Metrics); isHost {
		settings.Metrics = exporter.Handler()
	} else {
		settings.Metrics = queueMetrics(service.Queues)
	}
	// The tokens may name processes that a reload is about to add, which Listen would reject.
	if cfg.HasToken() {
		settings.Token = rand.Text()
	}
	server, err := admin.Listen(settings, nil)
	if err != nil {
		return nil, err
	}
	service.Logger().Info("admin.listening", "addr", server.Addr(), "dashboard", "http://"+observe.AdminAddress(server.Addr())+"/")
	if !cfg.HasToken() {
		return server, nil
	}
	return server, server.SetTokens(cfg.Token, namedTokens(&cfg))
}

func namedTokens(cfg *config.Admin) *admin.Tokens {
	var all []admin.Token
	for _, token := range cfg.Tokens {
		named := admin.Token{Name: token.Name, Secret: token.Secret, Processes: token.Processes, Types: token.Types, Show: token.Show, UserHeader: token.UserHeader}
		for _, scope := range token.Scopes {
			named.Scopes = append(named.Scopes, admin.Scope(scope))
		}
		all = append(all, named)
	}
	return admin.NewTokens(all...)
}

// close stops the server and waits for requests in flight.
func (a *adminServer) close() {
	if a.config != nil {
		a.stop()
		a.config = nil
	}
}
