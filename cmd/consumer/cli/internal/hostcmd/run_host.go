package hostcmd

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/internal/sourcewatch"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/workdir"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/wiring"
)

// hostRunner connects a host.Host to signals and the admin server.
type hostRunner struct {
	program *app.Program
	service *wiring.Service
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
	running, err := h.service.Runner.NewHost(picked, host.RunOptions{
		Hooks: p.Opts.Hooks, GiveUpAfter: h.flags.giveUpAfter, Child: child(p), Version: p.Opts.Version,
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
	defer context.AfterFunc(p.Halt, running.Manager().Abort)()
	defer wait.Start(context.WithoutCancel(ctx), h.reloadOnSignal)()
	if h.watcher != nil {
		defer wait.Start(context.WithoutCancel(ctx), h.reloadOnChange)()
	}
	if p.Parent != nil {
		go h.followParent(ctx, applicationEnded, stop, running.Manager().Abort)
	}

	awaitAlongside := p.StartAlongside(ctx, stop)
	err = running.Run(ctx)
	err = cmp.Or(err, awaitAlongside())
	if p.Halt.Err() != nil {
		return err // a second signal decides the exit code
	}
	p.Logger.Info("host.stop", "exit", supervision.ExitCode(err))
	if err != nil {
		return &app.ExitError{Code: supervision.ExitCode(err), Err: err}
	}
	return nil
}

// followParent reloads at each new config, and stops the host when its application has ended. It closes ended
// first, unless the host was stopping already. A read of stdin cannot be interrupted, so it may outlive the host.
func (h *hostRunner) followParent(ctx context.Context, ended chan<- struct{}, stop, abort func()) {
	// The application may have been the reader of the log, and the last outcomes must still be stored.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	for h.program.Parent.ReadConfig() == nil {
		h.requestReload()
	}
	if ctx.Err() == nil {
		close(ended)
		h.program.Logger.Warn("application.ended")
	}
	stop()
	wait.Sleep(h.program.Halt, app.OrphanGrace)
	abort()
}
