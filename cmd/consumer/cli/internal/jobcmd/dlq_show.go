package jobcmd

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

func dlqShowCommand(p *app.Program) *cobra.Command {
	var flags dlqFilter
	cmd := &cobra.Command{
		Use:     "show ID",
		Short:   "Show a dead letter with its whole job",
		Example: `  consumer dlq show job_20260712153000_ab12cd34ef56`,
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		hasIDTwice := len(args) == 1 && flags.id != ""
		if len(args) > 1 || hasIDTwice {
			return app.UsageErrorf("dlq show takes one id")
		}
		if len(args) == 1 {
			flags.id = args[0]
		}
		if flags.id == "" {
			return app.UsageErrorf("dlq show needs an id: see consumer dlq ls")
		}
		return nil
	}
	flags.register(cmd, app.AllEnabledByDefault)
	output := app.AddOutputFlag(cmd)
	original := cmd.Flags().Bool("original", false, "print only the bytes that the producer sent")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		reader, err := openDLQReader(p, cmd, &flags)
		if err != nil {
			return err
		}
		var found []manage.DeadDetail
		var body []byte
		err = reader.each(cmd.Context(), func(letters *manage.DeadLetters, e *deadletter.Entry) error {
			detail := letters.Detail(e)
			detail.DeadEntry = reader.entry(letters, e)
			found = append(found, detail)
			body = e.Original()
			return nil
		})
		switch {
		case len(found) == 0:
			return cmp.Or(err, reader.unknownID())
		case *original:
			return cmp.Or(err, printBytes(p, cmd, body))
		case *output == app.OutputTable:
			return cmp.Or(err, printDeadDetails(cmd, found))
		case len(found) == 1:
			return cmp.Or(err, app.WriteJSON(cmd.OutOrStdout(), found[0]))
		}
		return cmp.Or(err, app.WriteJSON(cmd.OutOrStdout(), found)) // The job was dead-lettered more than once.
	}
	return cmd
}

// printBytes writes body unchanged, except to a terminal.
func printBytes(p *app.Program, cmd *cobra.Command, body []byte) error {
	if app.IsTerminal(p.Process.Stdout) {
		body = fmt.Appendf(nil, "%q\n", body)
	}
	_, err := cmd.OutOrStdout().Write(body)
	return err
}

func printDeadDetails(cmd *cobra.Command, found []manage.DeadDetail) error {
	for _, e := range found {
		t := app.NewTable(cmd.OutOrStdout(), "member", "value")
		for _, row := range [][]any{
			{"id", e.ID}, {"type", e.Type}, {"reason", e.Reason}, {"error", e.Error}, {"at", formatUnix(e.At)}, {"attempt", e.Attempt},
			{"replayed", e.Replayed}, {"queue", e.Queue}, {"process", e.Process}, {"transport", e.Transport},
		} {
			t.AppendRow(row)
		}
		if e.Unreadable != "" {
			t.AppendRow([]any{"unreadable", e.Unreadable})
		}
		t.Render()
		text := string(rawjson.ForTerminal(deadops.OneLine(e.Job)))
		if e.Job == nil {
			text = fmt.Sprintf("%q", e.Raw)
		}
		if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", text); err != nil {
			return err
		}
	}
	return nil
}
