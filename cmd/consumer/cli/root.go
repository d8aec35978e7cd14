package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/controlcmd"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/hostcmd"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/jobcmd"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/monitorcmd"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/setupcmd"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/workflowcmd"
	"github.com/goconsumer/consumer/internal/host"
)

// run executes the command line, prints any error and returns the exit code.
func run(ctx context.Context, p *app.Program) int {
	defer p.FlushLog()
	results := &app.ResultWriter{W: p.Process.Stdout}
	root := rootCommand(p, results)
	root.SetArgs(p.Process.Args)
	err := p.RegisterHandlers()
	if err == nil {
		err = app.Interrupted(ctx, runCommand(ctx, p, root))
		p.Audit.End(context.WithoutCancel(ctx), err, ctx.Err() != nil)
	}
	err = cmp.Or(err, results.Err)
	if errors.Is(results.Err, syscall.EPIPE) {
		err = app.ErrPipe
	}
	if err != nil && err.Error() != "" {
		printError(p, err)
	}
	return app.ExitCode(err)
}

func runCommand(ctx context.Context, p *app.Program, root *cobra.Command) error {
	defer p.Release()
	return root.ExecuteContext(ctx)
}

func printError(p *app.Program, err error) {
	if app.IsConfigError(err) {
		// Each line already starts with the file name.
		fmt.Fprintln(p.Stderr(), app.LinesOf(host.Masked(err)))
		return
	}
	p.Notice("%s", strings.TrimSpace(host.Masked(err)))
}

func rootCommand(p *app.Program, results io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:   p.Opts.Name,
		Short: "Run background jobs on PostgreSQL, Redis, RabbitMQ or Kafka",
		Long: `Run background jobs on PostgreSQL, Redis, RabbitMQ or Kafka.

A process is a named consumer of one queue, defined in consumer.yaml.
Exit codes: 0 success, 1 failure, 2 wrong usage, 69 broker unreachable, 78 invalid config.`,
		Example:                    "  consumer demo\n  consumer init\n  consumer run --all",
		SilenceErrors:              true, // run prints them, once
		SilenceUsage:               true,
		Version:                    p.Version().Version,
		SuggestionsMinimumDistance: 2,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return app.UsageErrorf("unknown command %q%s; see %s help --all", args[0], suggest(p, cmd, args[0]), p.Opts.Name)
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if app.KeepsRunning(cmd) {
				p.BufferLog()
			}
			if err := p.OpenLog(); err != nil {
				return err
			}
			if p.Process.ShowsPlainLog(cmd) {
				p.Logger = slog.New(p.PlainHandler(cmd))
			}
			if err := p.ReadURL(cmd); err != nil {
				return err
			}
			p.BeginAudit(cmd, args)
			return nil
		},
	}
	root.SetIn(p.Process.Stdin)
	root.SetOut(results)
	root.SetErr(p.Process.Stderr)
	root.SetFlagErrorFunc(app.FlagError)
	flags := root.PersistentFlags()
	flags.StringVar(&p.ConfigPath, "config", "", "config file (default $CONSUMER_CONFIG, else ./consumer.yaml)")
	flags.StringArrayVar(&p.URLs, "url", nil, "`URL` of the Redis or PostgreSQL of a Go service that has no config file; repeat it for another broker")
	flags.StringVar(&p.AppConfig, "app-config", "", "command, as a JSON list, that prints a base config for the config file to extend; - reads that config from stdin")
	flags.StringVar(&p.LogFormat, "log-format", "auto", "json, text, or auto: json unless stderr is a terminal")
	flags.StringVar(&p.LogLevel, "log-level", "info", "debug, info, warn or error; at a terminal, only run and serve log unless this or --log-format is given")

	root.AddCommand(hostcmd.Commands(p)...)
	root.AddCommand(jobcmd.Commands(p)...)
	root.AddCommand(workflowcmd.Commands(p)...)
	root.AddCommand(monitorcmd.Commands(p)...)
	root.AddCommand(controlcmd.Commands(p)...)
	root.AddCommand(setupcmd.Commands(p)...)
	addCompletion(root)
	organizeHelp(root)
	return root
}

// addCompletion adds cobra's completion command and makes an unknown shell a usage error. By
// default cobra prints the help.
func addCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		if cmd.Name() == "completion" {
			shells := slices.Clone(cmd.Commands())
			cmd.RemoveCommand(shells...)
			cmd.Args = nil
			cmd.Example = "  source <(consumer completion bash)"
			for _, shell := range shells {
				shell.Example = "  consumer completion " + shell.Name()
			}
			app.Group(cmd, shells...)
		}
	}
}

func suggest(p *app.Program, root *cobra.Command, name string) string {
	if near := root.SuggestionsFor(name); len(near) > 0 {
		return fmt.Sprintf(" (did you mean %s?)", strings.Join(near, " or "))
	}
	return ""
}
