package hostcmd

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/workdir"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// reloadOnSignal reads the config again at every SIGHUP until ctx ends. A signal that arrives while the
// host is starting stays pending, because the manager would refuse the reload.
func (h *hostRunner) reloadOnSignal(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-h.service.Runner.Host().Manager().Started():
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.program.Reload:
			err := h.reload(ctx)
			if ctx.Err() != nil {
				return
			}
			h.service.Runner.Host().NoteReload(err)
			if err != nil {
				h.logRejected(err)
			}
		}
	}
}

// requestReload has the effect of SIGHUP.
func (h *hostRunner) requestReload() {
	// A reload that is pending covers this request too.
	notify.Wake(h.program.Reload)
}

// reload loads and applies the config, and replaces the resident workers. An invalid config, or
// new workers that cannot start, change nothing.
func (h *hostRunner) reload(ctx context.Context) error {
	application, err := h.program.ReadAppConfig(h.workDir)
	if err != nil {
		return err
	}
	var next *host.Reload
	release, err := workdir.Visit(h.workDir, func() (err error) {
		next, err = h.prepareReload(application)
		return err
	})
	if err != nil {
		return err
	}
	defer next.Close()
	if err := next.StartWorkers(ctx, release); err != nil {
		return err
	}
	if err := workdir.Enter(release, func() error { return h.admin.configure(next.Config().Admin) }); err != nil {
		return err
	}
	changes, err := next.Apply(ctx)
	if err != nil {
		return err
	}
	h.program.Logger.Info("config.reloaded", "config", h.service.Config().Path,
		"restarted", nonNil(changes.Restarted), "started", nonNil(changes.Started), "stopped", nonNil(changes.Stopped))
	return nil
}

// prepareReload reads and checks the config.
func (h *hostRunner) prepareReload(application []byte) (*host.Reload, error) {
	cfg, err := h.program.LoadHostedWith(application, h.flags.embedded)
	if err != nil {
		return nil, err
	}
	picked, err := pickHosted(h.program, cfg, h.flags)
	if err != nil {
		return nil, err
	}
	return h.service.Runner.Host().PrepareReload(cfg, picked)
}

// logRejected logs each error of a rejected config.
func (h *hostRunner) logRejected(err error) {
	logger := h.program.Logger
	if errs, ok := errors.AsType[config.Errors](err); ok {
		for _, e := range errs {
			logger.Error("config.fault", "fault", host.Masked(e))
		}
	} else {
		logger.Error("config.fault", "fault", host.Masked(err))
	}
	logger.Error("config.refused", "config", h.service.Config().Path, "fix", "fix the errors and send SIGHUP again; the old config and workers stay in force")
}

// nonNil makes an empty list appear in JSON logs as [] instead of null.
func nonNil(words []string) []string { return append([]string{}, words...) }
