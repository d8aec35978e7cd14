package controlcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// ControlMargin is the time that a request to the admin API may take beyond shutdown_timeout.
const ControlMargin = 30 * time.Second

// controlResult is the output of a control command for one process.
type controlResult struct {
	Process string `json:"process"`
	State   string `json:"state"`
	Where   string `json:"where"` // the host's admin address
	Scope   string `json:"scope"`

	FleetPaused bool `json:"fleet_paused"` // the host has received a pause from the state store
	// RunningHosts counts the other hosts after a stop of one. It is nil if they are unknown.
	RunningHosts *int `json:"running_hosts,omitempty"`
}

// remainder says what the command has left undone, or returns "".
func (r controlResult) remainder(action, program string) string {
	switch {
	case action != "stop" && (r.FleetPaused || r.State == string(supervision.StatePaused)):
		return fmt.Sprintf("still paused; end that with %s resume --process=%s", program, r.Process)
	case action != "stop" || r.FleetPaused:
		return ""
	case r.RunningHosts == nil:
		return "any other host still runs it"
	case *r.RunningHosts > 0:
		return fmt.Sprintf("%s it; pause all with %s pause --process=%s", app.Counted(*r.RunningHosts, "other host still runs", "other hosts still run"), program, r.Process)
	}
	return "no other host runs it"
}

func controlCommand(p *app.Program, action, short string) *cobra.Command {
	var named []string
	cmd := &cobra.Command{
		Use:     action + " --process=NAME[,NAME…]",
		Short:   short,
		Long:    short + ".\n\nThis applies to the host at the config's admin address.",
		Example: "  consumer " + action + " --process=orders",
		Args:    app.NoArgs,
	}
	app.AddProcessesFlag(cmd, &named, "")
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		cfg := service.Config()
		if len(named) == 0 {
			return app.UnnamedProcessError(cfg)
		}
		picked, err := p.Pick(cfg, named)
		if err != nil {
			return err
		}
		done := []controlResult{}
		var failed error
		for _, process := range picked {
			result, err := callAdminAPI(cmd.Context(), p, action, service.Settings, process)
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("process %s: %w", process.Name, err))
				continue
			}
			done = append(done, result)
			p.Audit.Change().Count(len(done))
		}
		if *output == app.OutputJSON {
			return errors.Join(app.WriteJSON(cmd.OutOrStdout(), done), failed)
		}
		for _, result := range done {
			fmt.Fprintf(cmd.OutOrStdout(), "%s: %s (%s)\n", result.Process, result.State, result.Where)
			remainder := result.remainder(action, p.Opts.Name)
			if remainder != "" {
				fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", result.Process, remainder)
			}
		}
		return failed
	}
	return cmd
}

// callAdminAPI sends the action to the host at the config's admin address.
func callAdminAPI(ctx context.Context, p *app.Program, action string, settings *host.Settings, process *config.Process) (controlResult, error) {
	ctx, cancel := context.WithTimeout(ctx, process.ShutdownTimeout+ControlMargin)
	defer cancel()
	var result controlResult
	cfg := settings.Config()
	if err := p.AskHost(ctx, cfg, http.MethodPost, "/processes/"+url.PathEscape(process.Name)+"/"+action, &result); err != nil {
		return controlResult{}, err
	}
	result.Process = process.Name
	result.Where = "host at " + observe.AdminAddress(cfg.Admin.Listen)
	result.Scope = fleet.ScopeHost
	return result, nil
}
