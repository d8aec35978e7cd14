package jobcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

func jobsEditCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "edit ID --payload=JSON", Short: "Run a job that blocks its key with another payload", Args: oneJobID,
		Long: "Replace the payload of a job that blocks its key, and run it now, before the later jobs of that key.\n" +
			"The payload must give the same key. This needs a queue on Redis or PostgreSQL.",
		Example: "  consumer jobs edit entry-7 --payload=@fixed.json",
	}
	process := addJobProcessFlag(cmd)
	output := app.AddOutputFlag(cmd)
	var payload string
	app.AddPayloadFlag(cmd, &payload, "")
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if payload == "" {
			return app.UsageErrorf(`--payload is missing: write --payload='{"id":7}' or --payload=@FILE`)
		}
		ctx := cmd.Context()
		return withJobs(ctx, p, func(service *wiring.Service, jobs *manage.Jobs) error {
			record, err := jobs.In(*process).Resolve(ctx, ids[0])
			if err != nil {
				return err
			}
			owner, err := service.Process(record.Process)
			if err != nil {
				return err
			}
			text, err := app.ReadPayload(ctx, payload, cmd.InOrStdin(), app.InputLimit(owner))
			if err == nil {
				err = jobs.In(record.Process).Edit(ctx, record.ID, []byte(text))
			}
			if err != nil {
				return err
			}
			return app.Render(cmd, *output, tracking.ActionReport{Done: 1}, func(w io.Writer, _ tracking.ActionReport) {
				fmt.Fprintln(w, "edited", app.QuoteUnsafe(record.ID))
			})
		})
	}
	return cmd
}
