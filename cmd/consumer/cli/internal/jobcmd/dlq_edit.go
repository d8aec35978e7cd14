package jobcmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

func dlqEditCommand(p *app.Program) *cobra.Command {
	var name, payload, ref, to string
	var at app.TimeValue
	var dropCheckpoint bool
	cmd := &cobra.Command{
		Use:   "edit ID --process=NAME --payload=JSON",
		Short: "Replay a dead letter with another payload",
		Long: `Replace the payload of one dead letter and publish its job again.
The dead letter is removed only after the broker has confirmed the job.`,
		Example: `  consumer dlq edit job_17 --process=orders --payload='{"id":7}'
  consumer dlq edit job_17 --process=orders --payload=@fixed.json`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return app.UsageErrorf("dlq edit takes one id: see consumer dlq ls --process=NAME")
			}
			return nil
		},
	}
	f := cmd.Flags()
	app.AddProcessFlag(cmd, &name, "")
	app.AddPayloadFlag(cmd, &payload, "")
	app.AddDropCheckpointFlag(cmd, &dropCheckpoint)
	output := app.AddOutputFlag(cmd)
	f.Var(&at, "at", "the time in dlq ls, if several dead letters have the id (default: the oldest)")
	f.StringVar(&ref, "ref", "", refUsage)
	f.StringVar(&to, "to", "", "the process that gets the job (default: the one it comes from)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if payload == "" {
			return app.UsageErrorf(`--payload is missing: write --payload='{"id":7}' or --payload=@FILE`)
		}
		edit := manage.DeadEdit{ID: args[0], At: at.At, Ref: ref, DropCheckpoint: dropCheckpoint}
		service, process, err := p.OpenProcess(name)
		if err != nil {
			return err
		}
		target, err := p.PickOne(service.Config(), cmp.Or(to, process.Name))
		if err != nil {
			return err
		}
		// Read all of it first: a dlq show that feeds stdin holds the lock on RabbitMQ.
		payload, err = app.ReadPayload(cmd.Context(), payload, cmd.InOrStdin(), app.InputLimit(target))
		if err != nil {
			return err
		}
		edit.Payload = []byte(payload)
		edit.To = target.Name
		letters, err := manage.OpenDeadLetters(cmd.Context(), service.ForManage(), process.Name)
		if err == nil {
			err = letters.ReplayEdited(cmd.Context(), edit)
		}
		if err != nil {
			return app.BrokerError(err)
		}
		return app.Render(cmd, *output, tracking.ActionReport{Done: 1}, func(w io.Writer, _ tracking.ActionReport) {
			fmt.Fprintf(w, "job %s replayed to %s with the new payload\n", app.QuoteUnsafe(edit.ID), target.Name)
		})
	}
	return cmd
}
