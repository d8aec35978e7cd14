package jobcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
)

func dlqCommand(p *app.Program) *cobra.Command {
	return app.Group(&cobra.Command{
		Use:   "dlq",
		Short: "List, replay, export and purge dead letters",
		Long: `A dead letter is a job that will not be retried. It is kept until you replay or purge it.

Without --process, ls, show and export read all enabled processes, one after another.
--since and --until compare the time at which the job became a dead letter.`,
		Example: `  consumer dlq ls --since=1d`,
	},
		dlqListCommand(p),
		dlqShowCommand(p),
		dlqReplayCommand(p),
		dlqEditCommand(p),
		dlqPurgeCommand(p),
		dlqExportCommand(p),
	)
}

// UnknownDeadLetter is the error for an id that no dead letter of a process has.
func UnknownDeadLetter(process, id string) error {
	return fmt.Errorf("no dead letter of process %s has the id %q: see consumer dlq ls --process=%s", process, id, process)
}
