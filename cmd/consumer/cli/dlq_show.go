package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/ops"
)

func (p *program) dlqShowCommand() *cobra.Command {
	var flags dlqFilter
	cmd := &cobra.Command{
		Use:     "show ID --process=NAME",
		Short:   "Show a dead letter with its whole job",
		Example: `  consumer dlq show job_20260712153000_ab12cd34ef56 --process=orders`,
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 || len(args) == 1 && flags.id != "" {
			return usageErrorf("dlq show takes one id")
		}
		if len(args) == 1 {
			flags.id = args[0]
		}
		if flags.id == "" {
			return usageErrorf("dlq show needs an id: see consumer dlq ls --process=NAME")
		}
		return nil
	}
	flags.register(cmd)
	output := addOutputFlag(cmd)
	original := cmd.Flags().Bool("original", false, "print only the bytes that the producer sent")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		d, err := p.openDLQ(cmd.Context(), &flags)
		if err != nil {
			return err
		}
		defer d.close()
		var found []ops.DeadDetail
		var body []byte
		err = d.Select(cmd.Context(), d.filter, func(e *deadletter.Entry) error {
			found = append(found, d.Detail(e))
			body = e.Original()
			return nil
		})
		switch {
		case err != nil:
			return brokerError(err)
		case len(found) == 0:
			return d.unknownID(flags.id)
		case *original:
			return p.printBytes(cmd, body)
		case *output == outputTable:
			return printDeadDetails(cmd, found)
		case len(found) == 1:
			return writeJSON(cmd.OutOrStdout(), found[0])
		}
		return writeJSON(cmd.OutOrStdout(), found) // the job was dead-lettered more than once
	}
	return cmd
}

// printBytes writes body unchanged, except to a terminal.
func (p *program) printBytes(cmd *cobra.Command, body []byte) error {
	if isTerminal(p.process.Stdout) {
		body = fmt.Appendf(nil, "%q\n", body)
	}
	_, err := cmd.OutOrStdout().Write(body)
	return err
}

func printDeadDetails(cmd *cobra.Command, found []ops.DeadDetail) error {
	for _, e := range found {
		t := newTable(cmd.OutOrStdout(), "member", "value")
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
		text := string(safeJSON(deadletter.OneLine(e.Job)))
		if e.Job == nil {
			text = fmt.Sprintf("%q", e.Raw)
		}
		if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", text); err != nil {
			return err
		}
	}
	return nil
}
