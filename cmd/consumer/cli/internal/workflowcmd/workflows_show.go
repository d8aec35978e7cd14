package workflowcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
)

func workflowsShowCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "show ID", Short: "Print a workflow's state and steps, or one step with its result", Args: oneWorkflowID(p),
		Long:    "Print a workflow's state and steps, or one step with its result. --state and --limit select steps.",
		Example: "  consumer workflows show video-7 --state=failed\n  consumer workflows show video-7 --step=fetch -o json",
	}
	f := cmd.Flags()
	step := f.String("step", "", "print only the step with this name")
	var state string
	var limit int
	app.AddStateFlag(cmd, &state, model.StepStates())
	app.AddLimitFlag(cmd, &limit, 100, app.ZeroMeansAll)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := cmp.Or(app.CheckState(state, model.StepStates()), app.CheckLimit(limit))
		switch {
		case err != nil:
			return err
		case f.Changed("step") && *step == "":
			return app.UsageErrorf("--step is empty")
		case *step != "" && state != "":
			return app.UsageErrorf("--step and --state cannot be combined")
		}
		return withWorkflows(p, func(workflows *workflow.Workflows) error {
			if *step != "" {
				return showStep(cmd, workflows, args[0], *step, *output)
			}
			return showWorkflow(cmd, workflows, args[0], model.StepState(state), limit, *output)
		})
	}
	return cmd
}

func showWorkflow(cmd *cobra.Command, workflows *workflow.Workflows, id string, state model.StepState, limit int, output app.OutputFlag) error {
	status, err := workflows.Read.Get(cmd.Context(), id)
	if err != nil {
		return err
	}
	listing := app.NewListing(cmd.OutOrStdout(), output, stepRow, "step", "process", "type", "state", "needs", "duration", "error")
	if output != app.OutputJSON {
		printWorkflow(cmd.OutOrStdout(), status)
	} else if err := listing.Within(status, "steps"); err != nil {
		return err
	}
	more, err := app.EachInPages(limit, workflowPageSize, func(cursor string, size int) ([]model.StepStatus, string, error) {
		page, err := workflows.Read.Steps(cmd.Context(), id, model.StepQuery{State: state, Results: output == app.OutputJSON, Limit: size, Cursor: cursor})
		return page.Steps, page.Next, err
	}, listing.Add)
	err = listing.End(err)
	if err == nil && more {
		cmd.PrintErrf("Showing the first %s; raise --limit to see more.\n", app.Counted(limit, "step", "steps"))
	}
	return err
}

func showStep(cmd *cobra.Command, workflows *workflow.Workflows, id, name string, output app.OutputFlag) error {
	page, err := workflows.Read.Steps(cmd.Context(), id, model.StepQuery{Name: name, Results: true})
	if err != nil {
		return err
	}
	return app.Render(cmd, output, page.Steps[0], printStep)
}

func printWorkflow(w io.Writer, d model.Status) {
	expiry := "expires"
	if d.State == model.Running {
		expiry = "timeout"
	}
	fix := ""
	if d.Stalled != "" {
		fix = host.Stall{Process: d.StalledProcess}.Fix()
	}
	printLabelled(w, [][2]string{
		{"id", d.ID}, {"name", d.Name}, {"state", workflowState(d)}, {"stalled", d.Stalled}, {"fix", fix},
		{"error", d.Error}, {"steps", stepCounts(d.Counts)},
		{"created", app.JobTime(d.CreatedAt)}, {"finished", app.JobTime(d.FinishedAt)}, {expiry, app.JobTime(d.ExpiresAt)}, {"trace", d.TraceID},
	})
	fmt.Fprintln(w)
}

func stepRow(s model.StepStatus) table.Row {
	return table.Row{
		app.OneLine(s.Name, math.MaxInt), app.OneLine(s.Process, 40), app.OneLine(stepType(s), 40), stepState(s),
		app.OneLine(stepNeeds(s, 2), 60), stepDuration(s), app.ErrorLine(s.Error, 60),
	}
}

func printStep(w io.Writer, s model.StepStatus) {
	attempt := ""
	if s.Attempt > 0 {
		attempt = strconv.Itoa(s.Attempt)
	}
	printLabelled(w, [][2]string{
		{"step", s.Name}, {"process", s.Process}, {"type", stepType(s)}, {"job", s.JobID}, {"state", stepState(s)},
		{"reason", s.Reason}, {"error", s.Error}, {"needs", stepNeeds(s, math.MaxInt)}, {"when", string(s.When)}, {"added by", s.AddedBy},
		{"attempt", attempt}, {"started", app.JobTime(s.StartedAt)}, {"finished", app.JobTime(s.FinishedAt)},
		{"timeout", app.JobTime(s.TimeoutAt)}, {"signalled", app.JobTime(s.SignalledAt)}, {"sender", s.Sender}, {"result", string(s.Result)},
	})
}

func stepType(s model.StepStatus) string {
	if s.Signal {
		return "(signal)"
	}
	return s.Type
}

func stepState(s model.StepStatus) string {
	if s.Handled {
		return string(s.State) + " (handled)"
	}
	return string(s.State)
}

// printLabelled prints a line for each label that has a value.
func printLabelled(w io.Writer, fields [][2]string) {
	for _, field := range fields {
		if field[1] != "" {
			fmt.Fprintf(w, "%-9s %s\n", field[0], app.OneLine(field[1], math.MaxInt))
		}
	}
}

// stepCounts returns a text such as "3: 2 succeeded, 1 failed".
func stepCounts(c model.Counts) string {
	counts := map[model.StepState]int{
		model.StepWaiting: c.Waiting, model.StepQueued: c.Queued, model.StepRunning: c.Running, model.StepSucceeded: c.Succeeded,
		model.StepFailed: c.Failed, model.StepSkipped: c.Skipped, model.StepCancelled: c.Cancelled, model.StepAwaiting: c.Awaiting,
	}
	text, separator := strconv.Itoa(c.Total), ":"
	for _, state := range model.StepStates() {
		if counts[state] > 0 {
			text += fmt.Sprintf("%s %d %s", separator, counts[state], state)
			separator = ","
		}
	}
	return text
}

// stepNeeds names at most limit of the needed steps and counts the others.
func stepNeeds(s model.StepStatus, limit int) string {
	named := s.Needs[:min(len(s.Needs), limit)]
	text := strings.Join(named, ", ")
	if others := s.NeedCount - len(named); others > 0 {
		text += fmt.Sprintf(" and %d more", others)
	}
	return text
}

func stepDuration(s model.StepStatus) string {
	if s.StartedAt.IsZero() || s.FinishedAt.Before(s.StartedAt) {
		return ""
	}
	return s.FinishedAt.Sub(s.StartedAt).Round(time.Millisecond).String()
}
