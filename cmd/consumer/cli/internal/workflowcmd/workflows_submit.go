package workflowcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
)

type submitFlags struct {
	id                   string
	timeout, waitTimeout time.Duration
	wait                 bool
	output               *app.OutputFlag
}

type submittedWorkflow struct {
	ID      string `json:"id"`
	Created bool   `json:"created"`
}

func workflowsSubmitCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "submit FILE",
		Short: "Submit a workflow and print its id",
		Long: `Submit the workflow of a YAML or JSON file (- is stdin) and print its id.

The whole file is checked first. Submitting a stored id again changes nothing.
A YAML file holds about 8,000 steps, so write a larger workflow as JSON. The limits of YAML
are 4 MiB, 120,000 lines, and 120,000 punctuation marks such as colons, dashes and brackets.
With --wait, -o json prints the workflow's final status.`,
		Example: "  consumer workflows submit video.yaml --wait\n  ./plan-import | consumer workflows submit - --id=import-42 --timeout=2h",
	}
	flags := submitFlags{output: app.AddOutputFlag(cmd)}
	f := cmd.Flags()
	f.StringVar(&flags.id, "id", "", "the workflow's id, instead of the file's (default: generated)")
	app.DurationVar(f, &flags.timeout, "timeout", 0, "stop and fail the workflow after this long, instead of the file's timeout_ms")
	f.BoolVar(&flags.wait, "wait", false, "wait for the end, and exit with 1 unless the workflow succeeded")
	app.DurationVar(f, &flags.waitTimeout, "wait-timeout", 0, "like --wait, but give up after this long; the workflow goes on")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) != 1:
			return app.UsageErrorf("%s takes one file, or - for stdin", app.CommandName(cmd))
		case f.Changed("id") && flags.id == "":
			// It most likely comes from a shell variable that is not set.
			return app.UsageErrorf("--id is empty")
		case f.Changed("timeout") && flags.timeout <= 0:
			return app.UsageErrorf("--timeout=%s is not positive", flags.timeout)
		case flags.waitTimeout < 0:
			return app.UsageErrorf("--wait-timeout=%s is negative", flags.waitTimeout)
		}
		return withWorkflows(p, func(workflows *workflow.Workflows) error { return submitWorkflow(p, cmd, workflows, args[0], flags) })
	}
	return cmd
}

func submitWorkflow(p *app.Program, cmd *cobra.Command, workflows *workflow.Workflows, file string, flags submitFlags) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	document, err := app.Interruptible(ctx, func() ([]byte, error) { return readWorkflowFile(file, cmd.InOrStdin()) })
	if err != nil {
		return err
	}
	definition, err := workflows.Submitter.Parse(document)
	if err != nil {
		return app.UsageErrorf("%s: %w", inputName(file), err)
	}
	definition.ID = cmp.Or(flags.id, definition.ID)
	definition.Timeout = cmp.Or(flags.timeout, definition.Timeout)
	id, created, err := workflows.Submitter.Submit(ctx, definition)
	switch {
	case errors.Is(err, host.ErrInvalid), errors.Is(err, host.ErrUnknownProcess), errors.Is(err, core.ErrTooLarge):
		return app.UsageErrorf("%s: %w", inputName(file), err)
	case err != nil && id != "":
		return fmt.Errorf("the workflow may be stored, so submit it again with --id=%s: %w", id, err)
	case err != nil:
		return err
	case !created:
		cmd.PrintErrf("%s: workflow %s exists, nothing was submitted\n", p.Opts.Name, app.QuoteUnsafe(id))
	}

	wait := flags.wait || flags.waitTimeout > 0
	asJSON := *flags.output == app.OutputJSON
	if !asJSON {
		_, err = fmt.Fprintln(out, app.QuoteUnsafe(id))
	} else if !wait {
		err = app.WriteJSON(out, submittedWorkflow{id, created})
	}
	if err != nil || !wait {
		return err
	}
	status, err := awaitWorkflow(ctx, workflows, id, flags.waitTimeout, func(cause string) {
		cmd.PrintErrf("%s: workflow %s is stalled: %s\n", p.Opts.Name, app.QuoteUnsafe(id), app.OneLine(cause, math.MaxInt))
	})
	if asJSON && status.ID != "" {
		err = cmp.Or(err, app.WriteJSON(out, status))
	}
	return err
}

// awaitWorkflow returns the last known status, and an error unless the workflow succeeded.
func awaitWorkflow(ctx context.Context, workflows *workflow.Workflows, id string, timeout time.Duration, stalled func(cause string)) (model.Status, error) {
	limited, cancel := context.WithTimeout(ctx, cmp.Or(timeout, math.MaxInt64))
	defer cancel()
	var reported string
	status, err := workflows.Read.Watch(limited, id, func(s model.Status) {
		if s.Stalled != "" && reported == "" {
			stalled(s.Stalled)
		}
		reported = s.Stalled
	})
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		status, err = workflows.Read.Get(ctx, id)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return status, fmt.Errorf("%w; workflow %s was not cancelled", context.Cause(ctx), id)
	case err != nil:
		return status, fmt.Errorf("wait for workflow %s: %w", id, err)
	case status.State == model.Running:
		return status, fmt.Errorf("workflow %s has not ended after %s; it was not cancelled", id, timeout)
	case status.State == model.Cancelled:
		return status, fmt.Errorf("workflow %s was cancelled", id)
	case status.State == model.Failed:
		return status, fmt.Errorf("workflow %s failed: %s", id, status.Error)
	}
	return status, nil
}
