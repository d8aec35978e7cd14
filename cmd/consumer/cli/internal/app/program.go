// Package app has what all commands share: the program and its config, flags, input, output and exit codes.
package app

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/feature/manifest"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
)

// Program is one execution of a command line.
type Program struct {
	Opts    Options
	Process Process
	Halt    context.Context // cancelled by the second signal or a cold shutdown
	// Reload has capacity 1. SIGHUP and run --watch send to it, and run and serve receive.
	Reload chan struct{}

	// changesQueues is set for a command with --url that changes the jobs or dead letters of the processes that it names.
	changesQueues bool

	handlers *handlers.Set // nil without Options.Handlers

	Audit Audit

	// cleanups are run by Release.
	cleanups []func()

	ConfigPath string
	AppConfig  string
	URLs       []string       // The first is that of the state store.
	View       *manifest.View // nil without --url
	Parent     *parent        // nil unless the config comes from stdin
	LogFormat  string
	LogLevel   string
	// OpenLog sets LogWriter and logger. Each Write to LogWriter is one whole line.
	LogWriter io.Writer
	Logger    *slog.Logger
	logBuffer *bufferedLog // nil unless the command keeps running
}

// Release closes the services that the command has opened, and then ends its TrapSIGPIPE.
func (p *Program) Release() {
	for _, cleanup := range p.cleanups {
		cleanup()
	}
}

// TrapSIGPIPE turns SIGPIPE into a write error (see ErrPipe) until Release. If a reader such as
// head exits early, the command must still requeue the dead letters that it has fetched.
// Call it after the service is open, so that it outlasts the service.
func (p *Program) TrapSIGPIPE() {
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	p.cleanups = append(p.cleanups, func() { signal.Stop(broken) })
}

// Notice prints a remark on stderr.
func (p *Program) Notice(format string, args ...any) {
	fmt.Fprintf(p.Stderr(), "%s: %s\n", p.Opts.Name, LinesOf(fmt.Sprintf(format, args...)))
}

// CommandName returns cmd's path without the program name, such as "dlq ls".
func CommandName(cmd *cobra.Command) string {
	_, words, _ := strings.Cut(cmd.CommandPath(), " ")
	return words
}

// KeepsRunning reports whether a command serves until it is stopped.
func KeepsRunning(cmd *cobra.Command) bool {
	return slices.Contains([]string{"run", "serve"}, CommandName(cmd))
}

// NoArgs rejects positional arguments.
func NoArgs(cmd *cobra.Command, args []string) error {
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
	return UsageErrorf("%s takes no argument %q%s; see %s --help", CommandName(cmd), args[0], hint, cmd.CommandPath())
}

// Group makes cmd a parent command that requires one of subs.
func Group(cmd *cobra.Command, subs ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subs...)
	cmd.FParseErrWhitelist.UnknownFlags = true // report a misspelled subcommand, not its flags
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		names := slicex.Map(subs, func(sub *cobra.Command) string { return sub.Name() })
		problem := "needs one of"
		if len(args) > 0 {
			problem = fmt.Sprintf("has no command %q%s; it has", args[0], DidYouMean("", args[0], names))
		}
		return UsageErrorf("%s %s %s", CommandName(cmd), problem, strings.Join(names, ", "))
	}
	return cmd
}
