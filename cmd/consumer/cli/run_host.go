package cli

import (
	"context"
	"sync"

	"github.com/goconsumer/consumer/cmd/consumer/internal/sourcewatch"
	"github.com/goconsumer/consumer/internal/base/workdir"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes"
)

// hostRunner connects a host.Host to signals and the admin server.
type hostRunner struct {
	program *program
	service *host.Service
	flags   runFlags
	admin   *adminServer
	// workDir is a path to the working directory through a symbolic link, or "". See workdir.Linked.
	workDir string
	watcher *sourcewatch.Watcher // nil unless files are watched
}

func (h *hostRunner) run(ctx context.Context, picked []*config.Process) error {
	p := h.program
	h.workDir = workdir.Linked(h.service.Config().Path)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	applicationEnded := make(chan struct{})
	running, err := h.service.NewHost(picked, host.RunOptions{
		Hooks: p.opts.Hooks, GiveUpAfter: h.flags.giveUpAfter, Child: p.child, Version: p.opts.Version,
		Reload: h.requestReload, Stop: stop, ApplicationEnded: applicationEnded,
	})
	if err != nil {
		return err
	}
	h.admin = &adminServer{service: h.service}
	if err := h.admin.configure(h.service.Config().Admin); err != nil {
		return err
	}
	defer h.admin.close()
	defer context.AfterFunc(p.halt, running.Manager().Abort)()
	reloading, stopReloading := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stopReloading()
	wg.Go(func() { h.reloadOnSignal(reloading) })
	if h.watcher != nil {
		wg.Go(func() { h.reloadOnChange(reloading) })
	}
	if p.parent != nil {
		go h.followParent(ctx, applicationEnded, stop, running.Manager().Abort)
	}

	err = running.Run(ctx)
	if p.halt.Err() != nil {
		return err // a second signal decides the exit code
	}
	p.logger.Info("host.stop", "exit", processes.ExitCode(err))
	if err != nil {
		return &exitError{processes.ExitCode(err), err}
	}
	return nil
}
