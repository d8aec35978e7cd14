package cli

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes"
)

// replicaEnv is the environment variable that identifies a child process of run.
const replicaEnv = "CONSUMER_REPLICA"

// A child's extra file descriptors; see processes.Child.
const (
	reportDescriptor = 3
	logDescriptor    = 4
)

// child returns the command that starts this program as a replica.
func (p *program) child(spec processes.Spec, replica int) (processes.Child, error) {
	path, err := executablePath()
	return processes.Child{
		Path: path,
		Args: []string{
			"replica", "--process=" + spec.Name, "--replica=" + strconv.Itoa(replica),
			"--log-format=" + p.logFormat, "--log-level=" + p.logLevel,
		},
		Env: append(slices.Clone(p.process.Env), replicaEnv+"="+strconv.Itoa(replica)),
		Log: p.logWriter,
	}, err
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
func (p *program) replicaCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "replica", Short: "one replica of a process with isolation: os; run starts it", Hidden: true, Args: noArgs}
	// These flags only label the child in ps; it reads both values from its setup.
	cmd.Flags().String("process", "", "the process")
	cmd.Flags().Int("replica", 0, "the replica's number")
	cmd.PersistentPreRunE = func(*cobra.Command, []string) error {
		if mark, _ := p.lookupEnv(replicaEnv); mark == "" {
			return usageErrorf("replica is started by run for processes with isolation: os; use run")
		}
		_ = os.Unsetenv(replicaEnv) // handler commands must not inherit it
		protectParentPipes(reportDescriptor, logDescriptor)
		p.logWriter = os.NewFile(logDescriptor, "log")
		return p.openLog()
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return p.serveReplica(cmd.Context())
	}
	return cmd
}

func (p *program) serveReplica(ctx context.Context) error {
	reports := os.NewFile(reportDescriptor, "reports")
	defer func() { _ = reports.Close() }() // the parent reads until EOF
	link, err := processes.Connect(p.process.Stdin, reports)
	if err != nil {
		return err
	}
	return host.ServeReplica(ctx, p.halt, link, p.serviceOptions(host.RoleChild), p.opts.Hooks)
}
