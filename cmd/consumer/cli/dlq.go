package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

func (p *program) dlqCommand() *cobra.Command {
	return group(&cobra.Command{
		Use:     "dlq",
		Short:   "List, replay, export and purge dead letters",
		Long:    `A dead letter is a job that will not be retried. It is kept until you replay or purge it.`,
		Example: `  consumer dlq ls --process=orders`,
	},
		p.inferringProcess(p.dlqListCommand()),
		p.inferringProcess(p.dlqShowCommand()),
		p.dlqReplayCommand(),
		p.dlqEditCommand(),
		p.dlqPurgeCommand(),
		p.inferringProcess(p.dlqExportCommand()),
	)
}

// dlq holds the open dead-letter store and the filter of a dlq subcommand.
type dlq struct {
	*ops.DeadLetters
	program *program
	service *host.Service
	filter  deadletter.Filter
	close   func()
}

// openDLQ parses the filter, loads the config and opens the process's dead letters.
func (p *program) openDLQ(ctx context.Context, flags *dlqFilter) (*dlq, error) {
	filter, err := flags.filter()
	if err != nil {
		return nil, err
	}
	service, process, err := p.openProcess(flags.process)
	if err != nil {
		return nil, err
	}
	letters, err := ops.OpenDeadLetters(ctx, service, process.Name)
	if err != nil {
		service.Close()
		return nil, brokerError(err)
	}
	letters.Log = true
	d := &dlq{DeadLetters: letters, program: p, service: service, filter: filter, close: service.Close}
	d.trapSIGPIPE()
	return d, nil
}

// trapSIGPIPE turns SIGPIPE into a write error (see errPipe) until close. If a reader such as
// head exits early, the command must still requeue the dead letters that it has fetched.
func (d *dlq) trapSIGPIPE() {
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	end := d.close
	d.close = func() {
		end()
		signal.Stop(broken)
	}
}

func (d *dlq) unknownID(id string) error { return unknownDeadLetter(d.Process.Name, id) }

func unknownDeadLetter(process, id string) error {
	return fmt.Errorf("no dead letter of process %s has the id %q: see consumer dlq ls --process=%s", process, id, process)
}
