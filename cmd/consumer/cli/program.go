package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/feature/handlers"
	"github.com/goconsumer/consumer/internal/host"
)

// program is one execution of a command line.
type program struct {
	opts    Options
	process Process
	halt    context.Context // cancelled by the second signal or a cold shutdown
	// reload has capacity 1. SIGHUP and run --watch send to it, and run and serve receive.
	reload chan struct{}

	handlers *handlers.Set // nil without Options.Handlers

	auditing atomic.Pointer[auditedCommand] // set while a command that changes something runs

	configPath string
	appConfig  string
	parent     *parent // nil unless the config comes from stdin
	logFormat  string
	logLevel   string
	// openLog sets logWriter and logger. Each Write to logWriter is one whole line.
	logWriter io.Writer
	logger    *slog.Logger
}

// run executes the command line, prints any error and returns the exit code.
func (p *program) run(ctx context.Context) int {
	results := &resultWriter{w: p.process.Stdout}
	root := p.rootCommand(results)
	root.SetArgs(p.process.Args)
	err := p.registerHandlers()
	if err == nil {
		err = interrupted(ctx, root.ExecuteContext(ctx))
		p.endAudit(context.WithoutCancel(ctx), err, ctx.Err() != nil)
	}
	if err == nil {
		err = results.err
	}
	if errors.Is(results.err, syscall.EPIPE) {
		err = errPipe
	}
	if err != nil && err.Error() != "" {
		p.printError(err)
	}
	return exitCode(err)
}

func (p *program) printError(err error) {
	if isConfigError(err) {
		// Each line already starts with the file name.
		fmt.Fprintln(p.process.Stderr, linesOf(host.Masked(err)))
		return
	}
	p.notice("%s", strings.TrimSpace(host.Masked(err)))
}

// notice prints a remark on stderr.
func (p *program) notice(format string, args ...any) {
	fmt.Fprintf(p.process.Stderr, "%s: %s\n", p.opts.Name, linesOf(fmt.Sprintf(format, args...)))
}

func (p *program) rootCommand(results io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:   p.opts.Name,
		Short: "Run background jobs on PostgreSQL, Redis, RabbitMQ or Kafka",
		Long: `Run background jobs on PostgreSQL, Redis, RabbitMQ or Kafka.

A process is a named consumer of one queue, defined in consumer.yaml.
Exit codes: 0 success, 1 failure, 2 wrong usage, 69 broker unreachable, 78 invalid config.`,
		Example:                    "  consumer demo\n  consumer init\n  consumer run --all",
		SilenceErrors:              true, // run prints them, once
		SilenceUsage:               true,
		Version:                    p.version().Version,
		SuggestionsMinimumDistance: 2,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return usageErrorf("unknown command %q%s; see %s --help", args[0], p.suggest(cmd, args[0]), p.opts.Name)
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if err := p.openLog(); err != nil {
				return err
			}
			if p.showsPlainLog(cmd) {
				p.logger = slog.New(p.plainHandler(cmd))
			}
			p.beginAudit(cmd, args)
			return nil
		},
	}
	root.SetIn(p.process.Stdin)
	root.SetOut(results)
	root.SetErr(p.process.Stderr)
	root.SetFlagErrorFunc(flagError)
	flags := root.PersistentFlags()
	flags.StringVar(&p.configPath, "config", "", "config file (default $CONSUMER_CONFIG, else ./consumer.yaml)")
	flags.StringVar(&p.appConfig, "app-config", "", "command, as a JSON list, that prints a base config for the config file to extend; - reads that config from stdin")
	flags.StringVar(&p.logFormat, "log-format", "auto", "json, text, or auto: json unless stderr is a terminal")
	flags.StringVar(&p.logLevel, "log-level", "info", "debug, info, warn or error; at a terminal, only run and serve log unless this or --log-format is given")

	root.AddCommand(
		p.demoCommand(),
		p.initCommand(),
		p.runCommand(),
		p.serveCommand(),
		p.publishCommand(),
		p.debugCommand(),
		p.statusCommand(),
		p.statsCommand(),
		p.listCommand(),
		p.jobsCommand(),
		p.dlqCommand(),
		p.schedulesCommand(),
		p.workflowsCommand(),
		p.hostsCommand(),
		p.auditCommand(),
		p.historyCommand(),
		p.failuresCommand(),
		p.peekCommand(),
		p.emptyCommand(),
		p.rewindCommand(),
		p.limitsCommand(),
		p.breakersCommand(),
		p.dbCommand(),
		p.configCommand(),
		p.doctorCommand(),
		p.explainCommand(),
		p.topologyCommand(),
		p.moveCommand(),
		p.reassignCommand(),
		p.benchCommand(),
		p.versionCommand(),
		p.replicaCommand(),
	)
	root.AddCommand(p.controlCommands()...)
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
			group(cmd, shells...)
		}
	}
}

func (p *program) suggest(root *cobra.Command, name string) string {
	if near := root.SuggestionsFor(name); len(near) > 0 {
		return fmt.Sprintf(" (did you mean %s?)", strings.Join(near, " or "))
	}
	return ""
}

// commandName returns cmd's path without the program name, such as "dlq ls".
func commandName(cmd *cobra.Command) string {
	_, words, _ := strings.Cut(cmd.CommandPath(), " ")
	return words
}

// noArgs rejects positional arguments.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	hint := ""
	if flag := cmd.Flag("process"); flag != nil && !flag.Changed {
		hint = fmt.Sprintf(" (did you mean --process=%s?)", args[0])
	}
	if cmd.Flag("id") != nil && cmd.Flag("process") != nil && cmd.Flag("process").Changed {
		hint = fmt.Sprintf(" (did you mean --id=%s?)", args[0])
	}
	return usageErrorf("%s takes no argument %q%s; see %s --help", commandName(cmd), args[0], hint, cmd.CommandPath())
}

// group makes cmd a parent command that requires one of subs.
func group(cmd *cobra.Command, subs ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subs...)
	cmd.FParseErrWhitelist.UnknownFlags = true // report a misspelled subcommand, not its flags
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var names []string
		for _, sub := range subs {
			names = append(names, sub.Name())
		}
		problem := "needs one of"
		if len(args) > 0 {
			problem = fmt.Sprintf("has no command %q%s; it has", args[0], didYouMean("", args[0], names))
		}
		return usageErrorf("%s %s %s", commandName(cmd), problem, strings.Join(names, ", "))
	}
	return cmd
}
