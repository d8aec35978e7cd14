package workflowcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/glob"
	scheduling "github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

func schedulesListCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List the schedules with their last and next run",
		Example: "  consumer schedules ls -o json\n  consumer schedules ls --search=report- --state=paused",
		Args:    app.NoArgs,
	}
	var q schedule.Query
	var state string
	var limit int
	states := []string{"active", "paused"}
	app.AddProcessFlag(cmd, &q.Process, app.AllByDefault)
	app.AddTypeFilterFlag(cmd, &q.Type, app.PatternNote)
	app.AddSearchFlag(cmd, &q.Text, "in the name")
	cmd.Flags().StringVar((*string)(&q.Source), "source", "", "config or runtime")
	var filter app.ContentFilter
	filter.RegisterWhere(cmd, "")
	app.AddStateFlag(cmd, &state, states)
	app.AddLimitFlag(cmd, &limit, 0, app.ZeroMeansAll)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		q.Where, err = filter.Where()
		if err != nil {
			return err
		}
		if err := cmp.Or(app.CheckLimit(limit), app.CheckState(state, states)); err != nil {
			return err
		}
		if state != "" {
			q.Paused = new(state == "paused")
		}
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		listing := app.NewListing(cmd.OutOrStdout(), *output, scheduleRow, "name", "when", "process", "type", "last run", "next run", "source", "state", "dropped")
		more, err := eachSchedule(cmd.Context(), service.Schedules, q, limit, listing.Add)
		if errors.Is(err, host.ErrInvalid) {
			return err
		}
		// Without the store, the list of the config's schedules is still complete.
		err = cmp.Or(app.BrokerError(err), listing.End(nil))
		if err == nil && more {
			cmd.PrintErrf("Showing the first %s; raise --limit to see more.\n", app.Counted(limit, "schedule", "schedules"))
		}
		return err
	}
	return cmd
}

// eachSchedule is app.EachInPages for schedules. q.Type may be a pattern.
func eachSchedule(ctx context.Context, schedules *scheduling.Feature, q schedule.Query, limit int, visit func(schedule.Status) error) (more bool, err error) {
	pattern := "*"
	if app.IsPattern(q.Type) {
		pattern = q.Type
		q.Type = ""
	}
	return app.EachInPages(limit, schedule.MaxPageSize, func(cursor string, size int) ([]schedule.Status, string, error) {
		q.Cursor = cursor
		q.Limit = size
		page, err := schedules.List(ctx, q)
		isOtherType := func(s schedule.Status) bool { return !glob.Match(pattern, s.Type) }
		return slices.DeleteFunc(page.Schedules, isOtherType), page.Next, err
	}, visit)
}

func scheduleRow(s schedule.Status) table.Row {
	when, last, next := scheduleTimes(s)
	dropped := cmp.Or(app.OneLine(describeDropped(s.Dropped), droppedWidth), "-")
	return table.Row{s.Name, when, app.OneLine(s.Process, math.MaxInt), app.OneLine(s.Type, math.MaxInt), last, next, string(s.Source), string(s.State), dropped}
}

func printSchedule(w io.Writer, s schedule.Status) {
	when, last, next := scheduleTimes(s)
	printLabelled(w, [][2]string{
		{"name", s.Name}, {"source", string(s.Source)}, {"state", string(s.State)}, {"error", s.Error}, {"job error", s.LastJobError},
		{"dropped", describeDropped(s.Dropped)}, {"when", when}, {"missed", string(s.Missed)},
		{"last run", last}, {"next run", next}, {"process", s.Process}, {"type", s.Type}, {"payload", string(s.Payload)},
	})
	for _, key := range slices.Sorted(maps.Keys(s.Meta)) {
		printLabelled(w, [][2]string{{"meta", key + "=" + string(s.Meta[key])}})
	}
}

// droppedWidth is the room for dropped ticks in a listing.
const droppedWidth = 100

func describeDropped(d *schedule.Dropped) string {
	if d == nil {
		return ""
	}
	return fmt.Sprintf("%s, the last due at %s: %s", d.Count(), d.Last.Format(time.RFC3339), d.Cause)
}

func scheduleTimes(s schedule.Status) (when, last, next string) {
	when, last, next = "every "+s.Every, "-", "-"
	if s.Cron != "" {
		when = app.OneLine(s.Cron+" "+s.Timezone, math.MaxInt)
	}
	if s.LastRun != nil {
		last = s.LastRun.Format(time.RFC3339)
	}
	if !s.Paused && !s.Shadowed && !s.NextRun.IsZero() {
		next = s.NextRun.Format(time.RFC3339)
	}
	return when, last, next
}
