package workflowcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/wiring"
)

func workflowsCommand(p *app.Program) *cobra.Command {
	return app.Group(&cobra.Command{
		Use:     "workflows",
		Short:   "Submit, inspect, signal, cancel, retry and delete graphs of jobs",
		Example: "  consumer workflows submit video.yaml --wait\n  consumer workflows ls --state=failed",
	}, workflowsSubmitCommand(p), workflowsListCommand(p), workflowsShowCommand(p),
		workflowsSignalCommand(p), workflowsCancelCommand(p), workflowsRetryCommand(p), workflowsRemoveCommand(p))
}

// withWorkflows runs fn with the workflows of the config's state store.
func withWorkflows(p *app.Program, fn func(*workflow.Workflows) error) error {
	return withServiceAndWorkflows(p, func(_ *wiring.Service, workflows *workflow.Workflows) error { return fn(workflows) })
}

func withServiceAndWorkflows(p *app.Program, fn func(*wiring.Service, *workflow.Workflows) error) error {
	service, err := p.OpenService()
	if err != nil {
		return err
	}
	workflows, err := service.Workflows.Ready()
	if errors.Is(err, errors.ErrUnsupported) {
		return &app.ExitError{Code: app.ExitConfig, Err: err}
	}
	if err == nil {
		err = fn(service, workflows)
	}
	if _, hasCode := errors.AsType[*app.ExitError](err); hasCode {
		return err
	}
	return app.BrokerError(err)
}

func oneWorkflowID(p *app.Program) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return app.UsageErrorf("%s takes one workflow id; see %s workflows ls", app.CommandName(cmd), p.Opts.Name)
		}
		return nil
	}
}

func workflowsCancelCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "cancel ID", Short: "Cancel a running workflow",
		Long:    "Cancel a workflow's queued and running steps. Its cleanup steps (when: always or failed) then run.",
		Example: "  consumer workflows cancel video-7",
	}
	force := cmd.Flags().Bool("force", false, "also cancel the cleanup steps, and do not wait for running handlers")
	return changingWorkflow(p, cmd, func(w *workflow.Workflows, ctx context.Context, id string) error { return w.Cancel(ctx, id, *force) })
}

func workflowsRetryCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "retry ID", Short: "Run a workflow's failed, cancelled and stalled steps again",
		Example: "  consumer workflows retry video-7\n  consumer workflows retry video-7 --process=encode-v2",
	}
	var opts workflow.RetryOptions
	f := cmd.Flags()
	f.BoolVar(&opts.KeepCheckpoint, "keep-checkpoint", false, "let the steps continue from their checkpoints")
	f.BoolVar(&opts.RepeatCleanup, "repeat-cleanup", false, "also repeat the cleanup steps (when: always or failed) that have already run")
	app.AddProcessFlag(cmd, &opts.Process, "it gets the unfinished steps of --old-process")
	f.StringVar(&opts.OldProcess, "old-process", "", "the process that --process replaces (default: the one that the workflow is stalled on)")
	return changingWorkflow(p, cmd, func(w *workflow.Workflows, ctx context.Context, id string) error { return w.RetryWith(ctx, id, opts) })
}

// changingWorkflow makes cmd change the workflow that its argument names, and print its state.
func changingWorkflow(p *app.Program, cmd *cobra.Command, change func(*workflow.Workflows, context.Context, string) error) *cobra.Command {
	output := app.AddOutputFlag(cmd)
	cmd.Args = oneWorkflowID(p)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withWorkflows(p, func(workflows *workflow.Workflows) error {
			if err := change(workflows, cmd.Context(), args[0]); err != nil {
				return err
			}
			status, err := workflows.Read.Get(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return app.Render(cmd, *output, status, func(w io.Writer, s model.Status) {
				fmt.Fprintln(w, app.QuoteUnsafe(s.ID), "is", workflowState(s))
			})
		})
	}
	return cmd
}

// stalledState is how commands name a running workflow that no host can continue.
const stalledState = "stalled"

// awaitingState is how commands name a running workflow with a step that waits for its signal.
const awaitingState = "awaiting"

func workflowState(s model.Status) string {
	switch {
	case s.Stalled != "":
		return stalledState
	case s.Stopping && s.State == model.Running:
		return "stopping"
	case s.Counts.Awaiting > 0:
		return awaitingState
	}
	return string(s.State)
}
