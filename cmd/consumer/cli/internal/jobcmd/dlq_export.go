package jobcmd

import (
	"bufio"
	"errors"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

func dlqExportCommand(p *app.Program) *cobra.Command {
	var flags dlqFilter
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print dead letters as JSON lines",
		Long: `Print dead letters as they are stored, oldest first, with control characters as JSON escapes.
publish --file reads this format.`,
		Example: `  consumer dlq export --process=orders > dead.ndjson`,
		Args:    app.NoArgs,
	}
	flags.register(cmd, app.AllEnabledByDefault)
	output := app.AddFormatFlag(cmd, app.OutputNDJSON, "one record per line, or one array")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		reader, err := openDLQReader(p, cmd, &flags)
		if err != nil {
			return err
		}
		records := &recordPrinter{out: bufio.NewWriterSize(cmd.OutOrStdout(), app.OutputBuffer), array: *output == app.OutputJSON}
		bar := &app.Progress{}
		// On a terminal, the records would overwrite the bar.
		if !app.IsTerminal(p.Process.Stdout) {
			bar = reader.showProgress(cmd.Context(), p, "exported", func() int { return records.count })
		}
		err = reader.each(cmd.Context(), func(_ *manage.DeadLetters, e *deadletter.Entry) error { return records.add(e) })
		bar.End()
		err = errors.Join(err, records.end())
		if err == nil && records.count == 0 && flags.id != "" {
			return reader.unknownID()
		}
		return err
	}
	return cmd
}

// recordPrinter streams records as NDJSON, or as a JSON array with one element per line.
type recordPrinter struct {
	out   *bufio.Writer
	array bool
	count int
	line  []byte
}

func (r *recordPrinter) add(e *deadletter.Entry) error {
	r.line = r.line[:0]
	if r.array {
		separator := ",\n"
		if r.count == 0 {
			separator = "[\n"
		}
		r.line = append(r.line, separator...)
	}
	r.line = deadops.AppendLine(r.line, e)
	if !r.array {
		r.line = append(r.line, '\n')
	}
	r.count++
	_, err := r.out.Write(rawjson.ForTerminal(r.line))
	return err
}

func (r *recordPrinter) end() error {
	if r.array {
		return app.EndJSONArray(r.out, r.count)
	}
	return r.out.Flush()
}
