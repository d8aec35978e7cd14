package jobcmd

import (
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

func emptyCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "empty --process=NAME",
		Short: "Delete the waiting jobs of a queue",
		Long: `Delete the ready and delayed jobs of a process permanently. Running jobs and dead letters stay.
The command shows the count and asks for confirmation. On Kafka, stop the workers of the process first.`,
		Example: "  consumer empty --process=orders --dry-run\n  consumer empty --process=orders --yes",
		Args:    app.NoArgs,
	}
	var flags actionFlags
	flags.register(cmd)
	var name string
	app.AddProcessFlag(cmd, &name, "")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		service, process, err := p.OpenProcess(name)
		if err != nil {
			return err
		}
		return app.BrokerError(runAction(p, cmd, flags, bulkAction{
			label: "Delete", done: "deleted", scope: " of " + process.Name, countsAtBroker: true,
			run: func(options tracking.ActionOptions) (tracking.ActionReport, error) {
				return manage.Empty(cmd.Context(), service.ForManage(), process.Name, options)
			},
		}))
	}
	return cmd
}
