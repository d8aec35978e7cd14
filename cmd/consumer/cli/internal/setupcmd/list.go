package setupcmd

import (
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/describe"
)

func listCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List processes with their handlers and capabilities",
		Example: `  consumer list -o json`,
		Args:    app.NoArgs,
	}
	var names []string
	app.AddProcessesFlag(cmd, &names, app.AllByDefault)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		// Only the role of a host can describe embedded brokers.
		service, err := p.OpenServiceAs(host.RoleHost)
		if err != nil {
			return err
		}
		listed, err := describe.Describe(service.Roles)
		if err != nil {
			return err
		}
		if err := app.CheckProcessNames(service.Settings, names); err != nil {
			return err
		}
		if names != nil {
			listed = slices.DeleteFunc(listed, func(info describe.ProcessInfo) bool { return !slices.Contains(names, info.Process) })
		}
		return app.Render(cmd, *output, listed, printList)
	}
	return cmd
}

// capabilityList names the supported capabilities.
func capabilityList(c *describe.Capabilities) string {
	if c == nil {
		return "-"
	}
	var words []string
	for _, feature := range []struct{ name, support string }{
		{"delay", c.Delay}, {"priority", c.Priority}, {"order by key", c.OrderKey}, {"order by partition", c.OrderPartition},
		{"order of the queue", c.OrderQueue}, {"crash count", c.CrashCount}, {"atomic settle", c.AtomicSettle},
	} {
		if feature.support != "none" {
			words = append(words, feature.name+" ("+feature.support+")")
		}
	}
	return strings.Join(words, ", ")
}

func printList(w io.Writer, listed []describe.ProcessInfo) {
	t := app.NewTable(w, "process", "enabled", "transport", "url", "queue", "replicas", "concurrency", "types", "handlers", "capabilities")
	for _, p := range listed {
		types := "*"
		if len(p.Types) > 0 {
			types = strings.Join(p.Types, " ")
		}
		t.AppendRow([]any{
			p.Process, yesNo(p.Enabled), p.Transport, p.URL, p.Queue, p.Replicas, p.Concurrency, types, handlerList(p.Handlers), capabilityList(p.Capabilities),
		})
	}
	t.Render()
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func handlerList(all []describe.HandlerInfo) string {
	handlers := slicex.Map(all, func(h describe.HandlerInfo) string { return h.Type + " (" + h.Kind + ")" })
	return strings.Join(handlers, " ")
}
