package cli

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/feature/workflow"
)

// removal is the report of workflows rm and schedules rm.
type removal struct {
	Removed int  `json:"removed"`
	DryRun  bool `json:"dry_run,omitempty"`
}

type workflowRemovalFlags struct {
	state       string
	olderThan   time.Duration
	dryRun, yes bool
}

func (p *program) workflowsRemoveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rm {ID... | --state=STATE}", Aliases: []string{"remove"}, Short: "Delete workflows that have ended, with their results",
		Long:    "Delete workflows that have ended, with their results.\n\nListed ids are deleted at once. With --state, the command shows the count and asks first.",
		Example: "  consumer workflows rm video-7\n  consumer workflows rm --state=succeeded --older-than=1h --yes",
	}
	var flags workflowRemovalFlags
	addStateFlag(cmd, &flags.state, endedWorkflowStates())
	durationVar(cmd.Flags(), &flags.olderThan, "older-than", 0, "with --state: only those that ended at least this long ago")
	addDryRunFlag(cmd, &flags.dryRun)
	addYesFlag(cmd, &flags.yes)
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if err := flags.check(ids); err != nil {
			return err
		}
		return p.withWorkflows(func(workflows *workflow.Workflows) (err error) {
			report := removal{DryRun: flags.dryRun}
			if len(ids) > 0 {
				report.Removed, err = removeWorkflows(cmd, workflows, ids)
			} else {
				report.Removed, err = p.removeAllWorkflows(cmd, workflows, flags)
			}
			p.change().Count(report.Removed)
			if err != nil && report.Removed == 0 {
				return err
			}
			return errors.Join(err, render(cmd, *output, report, printWorkflowRemoval))
		})
	}
	return cmd
}

func (f workflowRemovalFlags) check(ids []string) error {
	switch {
	case len(ids) == 0 && f.state == "":
		return usageErrorf("workflows rm needs workflow ids or --state")
	case len(ids) > 0 && (f.state != "" || f.olderThan != 0 || f.dryRun):
		return usageErrorf("workflow ids cannot be combined with --state, --older-than or --dry-run")
	case f.olderThan < 0:
		return usageErrorf("--older-than=%s is negative", f.olderThan)
	}
	return checkState(f.state, endedWorkflowStates())
}

func endedWorkflowStates() []workflow.State {
	return []workflow.State{workflow.Succeeded, workflow.Failed, workflow.Cancelled}
}

// removeWorkflows goes on after an error.
func removeWorkflows(cmd *cobra.Command, workflows *workflow.Workflows, ids []string) (removed int, err error) {
	var failures []error
	for _, id := range ids {
		if err := workflows.Remove(cmd.Context(), id); err != nil {
			failures = append(failures, err)
		}
	}
	return len(ids) - len(failures), errors.Join(failures...)
}

func (p *program) removeAllWorkflows(cmd *cobra.Command, workflows *workflow.Workflows, flags workflowRemovalFlags) (removed int, err error) {
	matching, err := workflows.RemoveAll(cmd.Context(), workflow.State(flags.state), flags.olderThan, true)
	if err != nil {
		return 0, err
	}
	if flags.dryRun || matching == 0 {
		return matching, nil
	}
	question := "Delete " + counted(matching, flags.state+" workflow", flags.state+" workflows")
	if err := p.confirm(cmd, flags.yes, question); err != nil {
		return 0, err
	}
	p.change().Start()
	return workflows.RemoveAll(cmd.Context(), workflow.State(flags.state), flags.olderThan, false)
}

func printWorkflowRemoval(w io.Writer, r removal) {
	action := "deleted"
	if r.DryRun {
		action = "would delete"
	}
	fmt.Fprintln(w, action, counted(r.Removed, "workflow", "workflows"))
}
