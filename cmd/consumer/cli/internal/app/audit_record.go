package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/host"
)

// unaudited lists the commands that change no shared data, and those that publish, which is
// traffic. Every other command is audited.
var unaudited = []string{
	"audit", "breakers ls", "completion", "config", "debug", "demo", "dlq export", "dlq ls", "dlq show", "doctor", "explain",
	"failures", "help", "history", "init", "jobs logs", "jobs ls", "jobs show", "list", "notify test", "peek",
	"run", "schedules ls", "schedules show", "serve", "stats", "status", "topology diff", "version", "workflows ls", "workflows show",
	"bench", "publish", "workflows submit",
}

var (
	// previewFlags make a command change nothing.
	previewFlags = []string{"dry-run", "stdout", "print"}
	// unrecordedFlags hold users' data, or do not affect the change.
	unrecordedFlags = []string{"payload", "meta", "result", "config", "app-config", "url", "log-format", "log-level", "output", "yes"}
)

// auditedCommand is a running command that changes something.
type auditedCommand struct {
	change *audit.Change
	trail  *audit.Trail

	mu sync.Mutex
	// service gives the trail its state store. auditIn sets it once the command has loaded its config.
	service *host.Roles
}

// IsAudited reports whether a command is recorded in the audit trail.
func IsAudited(cmd *cobra.Command) bool {
	name := CommandName(cmd) + " "
	listed := slices.ContainsFunc(unaudited, func(prefix string) bool { return strings.HasPrefix(name, prefix+" ") })
	return !listed && !cmd.Hidden && !cmd.HasSubCommands()
}

func isPreview(cmd *cobra.Command) bool {
	return slices.ContainsFunc(previewFlags, func(name string) bool {
		on, _ := cmd.Flags().GetBool(name) // false if the command lacks the flag
		return on
	})
}

// BeginAudit puts a change into the context of a command that is audited.
func (p *Program) BeginAudit(cmd *cobra.Command, args []string) {
	if !IsAudited(cmd) || isPreview(cmd) {
		return
	}
	a := &auditedCommand{}
	a.trail = audit.New(p.Logger, a.stores)
	a.change = a.trail.Begin(audit.KindChange, p.Process.Caller(), CommandName(cmd))
	a.change.Describe("args", args...)
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		values := []string{flag.Value.String()}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		if !slices.Contains(unrecordedFlags, flag.Name) {
			a.change.Describe(flag.Name, values...)
		}
	})
	cmd.SetContext(audit.With(cmd.Context(), a.change))
	p.Audit.command.Store(a)
}

// Caller names the OS user and the machine for the audit trail.
func (p Process) Caller() audit.Caller {
	name := "uid " + strconv.Itoa(os.Getuid()) // a container's user may have no name
	if current, err := user.Current(); err == nil {
		name = current.Username
	}
	invoker, _ := p.LookupEnv("SUDO_USER")
	if invoker != "" && invoker != name {
		name = fmt.Sprintf("%s (sudo by %s)", name, invoker)
	}
	// Without a host name, the entry still names the user.
	machine, _ := os.Hostname()
	return audit.Caller{Via: audit.ViaCLI, User: name, Address: machine}
}

// Audit holds the entry of the running command.
type Audit struct {
	command atomic.Pointer[auditedCommand] // set while a command that changes something runs
}

// Change returns the change that the command makes, or nil.
func (slot *Audit) Change() *audit.Change {
	a := slot.command.Load()
	if a == nil {
		return nil
	}
	return a.change
}

// auditIn stores the command's entry in the state store of cfg. It opens a service of its own,
// because the command closes its service before its outcome is known.
func (p *Program) auditIn(cfg *config.Config) {
	a := p.Audit.command.Load()
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.service == nil {
		// Open cannot fail for a client.
		a.service, _ = host.Open(cfg, host.Options{Role: host.RoleClient, Transports: p.Transports(), Logger: p.Logger})
	}
}

func (a *auditedCommand) currentService() *host.Roles {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.service
}

func (a *auditedCommand) stores() *host.Stores {
	if service := a.currentService(); service != nil {
		return service.Stores
	}
	return nil
}

// End records the outcome of the command. One that was not understood or not confirmed is left out.
func (slot *Audit) End(ctx context.Context, err error, cancelled bool) {
	a := slot.command.Swap(nil)
	if a == nil {
		return
	}
	service := a.currentService()
	code := ExitCode(err)
	if service == nil || code == ExitUsage || code == ExitConfig || errors.Is(err, errNotConfirmed) {
		a.change.Discard()
	}
	a.change.End(err, cancelled)
	a.trail.Close(ctx)
	if service != nil {
		service.Close()
	}
}
