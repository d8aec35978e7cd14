package hostcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

type runFlags struct {
	processes   []string
	all         bool
	embedded    bool
	watch       bool
	watchPaths  []string
	giveUpAfter time.Duration
}

func runCommand(p *app.Program) *cobra.Command {
	var flags runFlags
	cmd := &cobra.Command{
		Use:   "run --process=NAME[,NAME…] | --all",
		Short: "Run processes and handle their jobs",
		Long: `Run processes until SIGINT, SIGTERM or SIGQUIT. Running jobs then get shutdown_timeout
to finish, and the rest are requeued. A second signal exits immediately.
SIGHUP reloads the config.`,
		Example: `  consumer run --process=orders,mails
  consumer run --all --embedded --watch`,
		Args: app.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runProcesses(cmd.Context(), p, flags) },
	}
	f := cmd.Flags()
	app.AddProcessesFlag(cmd, &flags.processes, "")
	f.BoolVar(&flags.all, "all", false, "run every enabled process")
	f.BoolVar(&flags.embedded, "embedded", false, "use in-memory brokers for development; Redis stands in for RabbitMQ and PostgreSQL")
	f.BoolVar(&flags.watch, "watch", false, "reload when the config or a source file below the working directory changes")
	f.StringArrayVar(&flags.watchPaths, "watch-path", nil, "reload when the config, this file or a source file below this directory changes; repeatable")
	app.DurationVar(f, &flags.giveUpAfter, "give-up-after", 0, "exit 69 when a broker is unreachable for this long (0 = never)")
	return cmd
}

func runProcesses(ctx context.Context, p *app.Program, flags runFlags) error {
	if flags.giveUpAfter < 0 {
		return app.UsageErrorf("--give-up-after=%s is negative", flags.giveUpAfter)
	}
	cfg, err := p.LoadHosted(flags.embedded)
	if err != nil {
		return err
	}
	picked, err := pickHosted(p, cfg, flags)
	if err != nil {
		return err
	}
	// The watcher reads the files before any worker loads them, so that it misses no change.
	watcher, err := newWatcher(cfg, flags)
	if err != nil {
		return err
	}
	options := p.ServiceOptions(host.RoleHost)
	options.Embedded = flags.embedded
	service, err := p.Open(cfg, options)
	if err != nil {
		return err
	}
	return (&hostRunner{program: p, service: service, flags: flags, watcher: watcher}).run(ctx, picked)
}

// pickHosted returns the processes selected by --process or --all. Exactly one of the flags is
// required.
func pickHosted(p *app.Program, cfg *config.Config, flags runFlags) ([]*config.Process, error) {
	switch {
	case flags.all && len(flags.processes) > 0:
		return nil, app.UsageErrorf("--all and --process cannot be combined")
	case flags.all:
		picked, err := p.Pick(cfg, nil)
		if err == nil && len(picked) == 0 && len(cfg.Topics) == 0 { // A publisher may run only the relay and schedules.
			err = app.UsageErrorf("no process is enabled in %s: %s", cfg.Path, host.KnownProcesses(cfg))
		}
		return picked, err
	case len(flags.processes) == 0:
		return nil, app.UsageErrorf("specify --process=NAME or --all: %s", host.KnownProcesses(cfg))
	}
	return p.Pick(cfg, flags.processes)
}
