package jobcmd

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/queueops"
)

func peekCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "peek [--process=NAME]",
		Short: "Show waiting messages and how they decode",
		Long: `Show the next messages of a process, the jobs that they become and what a worker would do with them.
The messages stay at the broker, so a format and a mapping can be tried before a worker runs.`,
		Example: "  consumer peek --process=events\n  consumer peek --process=events --since=1h --limit=100 --output=json",
		Args:    app.NoArgs,
	}
	var limit int
	var from app.TimeValue
	app.AddProcessFlag(cmd, new(string), app.OnlyEnabledByDefault)
	app.AddLimitFlag(cmd, &limit, 5, fmt.Sprint("up to ", queueops.MaxPeek))
	app.AddSinceFlag(cmd, &from, "Kafka only")
	newest := cmd.Flags().Bool("newest", false, "on Kafka, show the newest records, finished or not")
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if limit < 1 || limit > queueops.MaxPeek {
			return app.UsageErrorf("--limit=%d must be from 1 to %d", limit, queueops.MaxPeek)
		}
		since := from.At
		if *newest && !since.IsZero() {
			return app.UsageErrorf("--newest and --since cannot be combined")
		}
		service, process, err := p.OpenProcessToRead(cmd, host.RoleClient)
		if err != nil {
			return err
		}
		messages, err := queueops.Peek(cmd.Context(), service.Roles, process.Name, queueops.PeekQuery{Limit: limit, Since: since, Newest: *newest})
		if err != nil {
			return app.BrokerError(err)
		}
		return app.Render(cmd, *output, messages, func(w io.Writer, messages []queueops.PeekedMessage) {
			switch {
			case len(messages) > 0:
				printPeeked(w, messages)
			case *newest || !since.IsZero():
				fmt.Fprintln(w, "there is no such record")
			default:
				fmt.Fprintln(w, cmp.Or(queueops.Blocked(cmd.Context(), service.Queues, process.Name), nothingWaits))
			}
		})
	}
	return cmd
}

const nothingWaits = "no message is waiting; if you expect one, run consumer doctor. On Kafka, --newest shows finished ones"

// peekWidth is where a value is cut. The JSON output is complete.
const peekWidth = 2000

func printPeeked(w io.Writer, messages []queueops.PeekedMessage) {
	row := func(name, value string) {
		if value != "" && value != "{}" {
			fmt.Fprintf(w, "  %-10s  %s\n", name, app.OneLine(value, peekWidth))
		}
	}
	for i, m := range messages {
		if i > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "message %d\n", i+1)
		row("position", m.Position)
		row("route", m.Route)
		row("key", string(m.Key))
		if m.Timestamp != 0 {
			row("timestamp", time.UnixMilli(m.Timestamp).UTC().Format(time.RFC3339Nano))
		}
		row("headers", string(m.Headers))
		row("properties", string(m.Properties))
		if m.Job == nil || string(m.Job.Payload) != string(m.Body) {
			row("body", describeBody(m.Body))
		}
		if m.Job != nil {
			fmt.Fprintln(w, "job")
			row("type", m.Job.Type)
			row("id", m.Job.ID)
			row("payload", string(m.Job.Payload))
			row("meta", string(m.Job.Meta))
			row("checkpoint", string(m.Job.Checkpoint))
		}
		fmt.Fprintf(w, "%-12s  %s (%s)\n", "action", m.Action, app.OneLine(m.Detail, peekWidth))
		for _, warning := range m.Warnings {
			fmt.Fprintf(w, "%-12s  %s\n", "warning", app.OneLine(warning, peekWidth))
		}
	}
}

func describeBody(body []byte) string {
	switch {
	case body == nil:
		return "(null)"
	case len(body) == 0:
		return "(empty)"
	case !utf8.Valid(body) || body[0] < '\t':
		return strconv.Quote(string(body[:min(len(body), peekWidth)]))
	}
	return string(body)
}
