package jobcmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/queueops"
)

// rewound is the result of the rewind command.
type rewound struct {
	Process string    `json:"process"`
	To      time.Time `json:"to"`
	Records int64     `json:"records"`
	DryRun  bool      `json:"dry_run"`
}

func rewindCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rewind --process=NAME --to=TIME",
		Short: "Run Kafka records again, starting at a given time",
		Long: `Run the finished Kafka records of a process again, starting at --to. Idempotency does not skip them.
The command shows their number and asks for confirmation. Stop the workers of the process first.`,
		Example: "  consumer rewind --process=events --to=2h --dry-run\n  consumer rewind --process=events --to=2026-07-12T15:30:00Z",
		Args:    app.NoArgs,
	}
	var name string
	var target app.TimeValue
	var dryRun, yes bool
	app.AddProcessFlag(cmd, &name, "")
	cmd.Flags().Var(&target, "to", "the time of the first record: "+app.TimeForms)
	app.AddDryRunFlag(cmd, &dryRun)
	app.AddYesFlag(cmd, &yes)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		to := target.At
		if to.IsZero() {
			return app.UsageErrorf("rewind needs --process=NAME and --to=TIME")
		}
		service, process, err := p.OpenProcess(name)
		if err != nil {
			return err
		}
		result := rewound{Process: process.Name, To: to.UTC().Truncate(time.Millisecond), DryRun: dryRun}
		result.Records, err = queueops.CountRewind(cmd.Context(), service.Connections, process.Name, to)
		if err != nil {
			return app.BrokerError(err)
		}
		if result.Records > 0 && !dryRun {
			err = p.Process.Confirm(cmd, yes, "Run "+result.describe()+" again")
			if err != nil {
				return err
			}
			result.Records, err = queueops.Rewind(cmd.Context(), service.Roles, service.Idempotency, process.Name, to)
		}
		if err != nil {
			return app.BrokerError(err)
		}
		p.Audit.Change().Report(int(result.Records), 0, 0, nil)
		return app.Render(cmd, *output, result, printRewound)
	}
	return cmd
}

func (r rewound) describe() string {
	return fmt.Sprintf("up to %s of %s since %s", app.Counted(int(r.Records), "record", "records"), r.Process, r.To.Format(time.RFC3339))
}

func printRewound(w io.Writer, r rewound) {
	switch {
	case r.Records == 0:
		fmt.Fprintf(w, "%s has finished no record since %s\n", r.Process, r.To.Format(time.RFC3339))
	case r.DryRun:
		fmt.Fprintf(w, "%s would run again\n", r.describe())
	default:
		fmt.Fprintf(w, "%s will run again\n", r.describe())
	}
}
