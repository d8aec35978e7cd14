package workflowcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
)

func workflowsSignalCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "signal ID STEP",
		Short: "Approve or reject a step that waits for a signal",
		Long: `End the wait of a signal step. The step succeeds, or with --reject it fails.

An early signal is kept until the step starts to wait. Repeating a signal changes
nothing. If the wait has ended in another way, the exit code is 1.`,
		Example: "  consumer workflows signal order-7 approve --result='{\"discount\": 5}'\n  consumer workflows signal order-7 approve --reject='too expensive'",
	}
	f := cmd.Flags()
	result := f.String("result", "", "the step's result as JSON, @FILE to read it from a file, or @- for stdin")
	reject := f.String("reject", "", "fail the step with this reason")
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) != 2 || args[0] == "" || args[1] == "":
			return app.UsageErrorf("%s takes a workflow id and a step name; see %s workflows ls --state=awaiting", app.CommandName(cmd), p.Opts.Name)
		case f.Changed("reject") && *reject == "":
			// A shell variable that is not set must not turn a rejection into an approval.
			return app.UsageErrorf("--reject is empty: give a reason")
		}
		value, err := app.ReadValue(cmd.Context(), "result", *result, cmd.InOrStdin(), workflow.MaxResultSize, "")
		if err != nil {
			return err
		}
		if f.Changed("result") && value == "" {
			return app.UsageErrorf("--result is empty")
		}
		signal := workflow.Signal{Result: []byte(value), Reject: *reject, Sender: p.Process.Caller().Name()}
		return withWorkflows(p, func(workflows *workflow.Workflows) error {
			receipt, err := workflows.Signal(cmd.Context(), args[0], args[1], signal)
			if errors.Is(err, host.ErrInvalid) || errors.Is(err, core.ErrTooLarge) {
				return app.UsageErrorf("%w", err)
			}
			if err != nil {
				return err
			}
			return app.Render(cmd, *output, receipt, func(w io.Writer, r workflow.Receipt) {
				fmt.Fprintln(w, "step", app.QuoteUnsafe(args[1]), describeReceipt(r))
			})
		})
	}
	return cmd
}

func describeReceipt(r workflow.Receipt) string {
	switch {
	case r.Repeated:
		return "had this signal before, nothing has changed"
	case r.State == model.StepSucceeded:
		return "has succeeded"
	case r.State == model.StepFailed:
		return "is rejected"
	}
	return "keeps the signal until its needs have ended"
}
