package hostcmd

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
)

// replicaEnv is the environment variable that identifies a child process of run.
const replicaEnv = "CONSUMER_REPLICA"

// A child's extra file descriptors; see supervision.Child.
const (
	reportDescriptor = 3
	logDescriptor    = 4
)

// child returns a function for the command that starts this program as a replica.
func child(p *app.Program) func(processes.Spec, int, []byte) (processes.Launcher, error) {
	return func(spec processes.Spec, replica int, setup []byte) (processes.Launcher, error) {
		path, err := executablePath()
		return processes.Launch(supervision.Child{
			Path: path, Setup: setup,
			Args: []string{
				"replica", "--process=" + spec.Name, "--replica=" + strconv.Itoa(replica),
				"--log-format=" + p.LogFormat, "--log-level=" + p.LogLevel,
			},
			Env: append(slices.Clone(p.Process.Env), replicaEnv+"="+strconv.Itoa(replica)),
			Log: p.LogWriter,
		}), err
	}
}

// executablePath returns a path to the running executable, even if a deployment has replaced the
// file. Parent and child must use the same protocol version.
func executablePath() (string, error) {
	path, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find this program's file: %w", err)
	}
	const self = "/proc/self/exe"
	own, err := os.Stat(self)
	if err != nil {
		// Only Linux has that link.
		return path, nil
	}
	if now, err := os.Stat(path); err != nil || !os.SameFile(own, now) {
		return self, nil
	}
	return path, nil
}

// replicaCommand is the hidden command that run executes for isolation: os.
func replicaCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{Use: "replica", Short: "one replica of a process with isolation: os; run starts it", Hidden: true, Args: app.NoArgs}
	// These flags only label the child in ps; it reads both values from its setup.
	cmd.Flags().String("process", "", "the process")
	cmd.Flags().Int("replica", 0, "the replica's number")
	cmd.PersistentPreRunE = func(*cobra.Command, []string) error {
		if mark, _ := p.Process.LookupEnv(replicaEnv); mark == "" {
			return app.UsageErrorf("replica is started by run for processes with isolation: os; use run")
		}
		_ = os.Unsetenv(replicaEnv) // handler commands must not inherit it
		protectParentPipes(reportDescriptor, logDescriptor)
		p.LogWriter = os.NewFile(logDescriptor, "log")
		return p.OpenLog()
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return serveReplica(cmd.Context(), p)
	}
	return cmd
}

func serveReplica(ctx context.Context, p *app.Program) error {
	reports := os.NewFile(reportDescriptor, "reports")
	defer func() { _ = reports.Close() }() // the parent reads until EOF
	link, err := processes.Connect(p.Process.Stdin, reports)
	if err != nil {
		return err
	}
	options := p.ServiceOptions(host.RoleChild)
	return host.ServeReplica(ctx, p.Halt, link, options.Options, p.Opts.Hooks, func(cfg *config.Config, ofChild host.Options) (*host.Roles, error) {
		options.Options = ofChild
		service, err := wiring.Open(cfg, options)
		if err != nil {
			return nil, err
		}
		return service.Roles, nil
	})
}
