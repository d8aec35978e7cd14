package cli

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

func (p *program) dlqCommand() *cobra.Command {
	return group(&cobra.Command{
		Use:   "dlq",
		Short: "List, replay, export and purge dead letters",
		Long: `A dead letter is a job that will not be retried. It is kept until you replay or purge it.

Without --process, ls, show and export read all enabled processes, one after another.
--since and --until compare the time at which the job became a dead letter.`,
		Example: `  consumer dlq ls --since=1d`,
	},
		p.dlqListCommand(),
		p.dlqShowCommand(),
		p.dlqReplayCommand(),
		p.dlqEditCommand(),
		p.dlqPurgeCommand(),
		p.dlqExportCommand(),
	)
}

// trapSIGPIPE turns SIGPIPE into a write error (see errPipe) until stop is called. If a reader such as
// head exits early, the command must still requeue the dead letters that it has fetched.
func trapSIGPIPE() (stop func()) {
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	return func() { signal.Stop(broken) }
}

func unknownDeadLetter(process, id string) error {
	return fmt.Errorf("no dead letter of process %s has the id %q: see consumer dlq ls --process=%s", process, id, process)
}
