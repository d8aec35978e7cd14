package jobcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

func jobsShowCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "show ID", Short: "Print a job's state, payload, result and attempts", Args: oneJobID,
		Example: "  consumer jobs show close-order-7 -o json",
	}
	output := app.AddOutputFlag(cmd)
	process := addJobProcessFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withJobs(cmd.Context(), p, func(service *wiring.Service, jobs *manage.Jobs) error {
			if service.Config().Topic(*process) != nil {
				return app.UsageErrorf("%s is a topic, whose subscribers have the records: name one of them, or leave out --process", *process)
			}
			job, err := jobs.In(*process).Show(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if *process == "" {
				for _, other := range manage.InOtherSubscribers(cmd.Context(), jobs, job) {
					p.Notice("this event is %s in %s: add --process=%[2]s to see that record", other.State.Label(), other.Process)
				}
			}
			if *output == app.OutputJSON {
				return app.WriteJSON(cmd.OutOrStdout(), job)
			}
			return printJob(cmd.OutOrStdout(), job)
		})
	}
	return cmd
}

func printJob(w io.Writer, job tracking.Job) error {
	var text strings.Builder
	for _, field := range [][2]string{
		{"id", job.ID}, {"process", job.Process}, {"type", job.Type}, {"state", job.State.Label()},
		{"reason", job.Reason}, {"error", job.Error}, {"priority", job.Priority.String()}, {"attempt", attemptOf(job)},
		{"progress", strings.TrimSpace(fmt.Sprintf("%d%% %s", job.Progress.Percent, string(job.Progress.Data)))},
		{"created", app.JobTime(job.CreatedAt)}, {"due", app.JobTime(job.RunAt)}, {"finished", app.JobTime(job.FinishedAt)},
		{"payload", cmp.Or(string(job.Payload), "(not stored)")}, {"meta", string(job.Meta)},
		{"origin", string(job.Origin)}, {"checkpoint", string(job.Checkpoint)}, {"result", string(job.Result)},
	} {
		if field[1] == "" {
			continue
		}
		value := app.OneLine(field[1], math.MaxInt)
		if field[0] == "error" { // A traceback keeps its lines. They are indented, so that none looks like a field.
			value = strings.ReplaceAll(app.LinesOf(field[1]), "\n", "\n          ")
		}
		fmt.Fprintf(&text, "%-9s %s\n", field[0], value)
	}
	if len(job.Attempts) > 0 {
		text.WriteString("\n")
		t := app.NewTable(&text, "attempt", "started", "duration", "outcome", "worker", "error")
		for _, a := range job.Attempts {
			ran := "-" // it runs, or was lost at an unknown time
			if !a.FinishedAt.IsZero() {
				ran = a.Duration().Round(time.Millisecond).String()
			}
			t.AppendRow([]any{
				a.Number, app.JobTime(a.StartedAt), ran,
				cmp.Or(a.Outcome, "running"), app.OneLine(a.Worker, 60), app.ErrorLine(a.Error, 80),
			})
		}
		t.Render()
	}
	_, err := io.WriteString(w, text.String())
	return err
}

func jobsLogsCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{Use: "logs ID", Short: "Print a job's log", Args: oneJobID, Example: "  consumer jobs logs close-order-7"}
	output := app.AddOutputFlag(cmd)
	process := addJobProcessFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withJobs(cmd.Context(), p, func(_ *wiring.Service, jobs *manage.Jobs) error {
			lines, err := jobs.In(*process).Logs(cmd.Context(), args[0])
			if err == nil && *output == app.OutputJSON {
				return app.WriteJSON(cmd.OutOrStdout(), lines)
			}
			for i := 0; i < len(lines) && err == nil; i++ {
				line := lines[i]
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s  #%d  %s\n", app.JobTime(line.Time), line.Attempt, app.OneLine(line.Text, math.MaxInt))
			}
			return err
		})
	}
	return cmd
}
