package cli

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"reflect"
	"sync"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes/admin"
)

// adminSide is a host's admin address, which a reload may change. One goroutine at a
// time changes it.
type adminSide struct {
	host    admin.Host
	metrics http.Handler
	logger  *slog.Logger

	config *config.Admin // in force; nil = nobody answers
	server *admin.Server
	end    context.CancelFunc
	wg     sync.WaitGroup
}

// change goes over to what a config says. Where its address can't be used the one before
// stays.
func (a *adminSide) change(to *config.Admin) error {
	before := a.config
	switch {
	case reflect.DeepEqual(before, to):
		return nil
	case before != nil && to != nil && before.Listen == to.Listen:
		a.server.SetToken(to.Token)
		a.config = to
		return nil
	}
	a.close() // first: both may want the same port
	if err := a.open(to); err != nil {
		return errors.Join(err, a.open(before))
	}
	return nil
}

// open answers as cfg says; nil = nobody does.
func (a *adminSide) open(cfg *config.Admin) error {
	if cfg == nil {
		return nil
	}
	server, err := admin.Listen(admin.Config{Listen: cfg.Listen, Token: cfg.Token, Metrics: a.metrics, Logger: a.logger}, a.host)
	if err != nil {
		return err
	}
	a.logger.Info("admin.listening", "addr", server.Addr())
	ctx, end := context.WithCancel(context.Background())
	a.config, a.server, a.end = cfg, server, end
	a.wg.Go(func() {
		if err := server.Serve(ctx); err != nil {
			a.logger.Error("admin.failed", "error", err)
		}
	})
	return nil
}

// close ends the server and returns when its last answer is out.
func (a *adminSide) close() {
	if a.config != nil {
		a.end()
		a.wg.Wait()
		a.config = nil
	}
}
