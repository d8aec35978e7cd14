package cli

import (
	"bufio"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/deadletter"
)

// exportBuffer gathers lines before they are written.
const exportBuffer = 64 << 10

func (p *program) dlqExportCommand() *cobra.Command {
	var flags dlqFilter
	cmd := &cobra.Command{
		Use:     "export --process=NAME",
		Short:   "Print dead letters as JSON lines",
		Long:    `Print dead letters as they are stored, oldest first. publish --file reads this format.`,
		Example: `  consumer dlq export --process=orders > dead.ndjson`,
		Args:    noArgs,
	}
	flags.register(cmd)
	output := exportNDJSON
	cmd.Flags().VarP(&output, "output", "o", "one record per line, or one array")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		d, err := p.openDLQ(cmd.Context(), &flags)
		if err != nil {
			return err
		}
		defer d.close()
		records := &recordPrinter{out: bufio.NewWriterSize(cmd.OutOrStdout(), exportBuffer), array: output == exportJSON}
		bar := &progress{}
		if records.terminal = isTerminal(p.process.Stdout); !records.terminal { // else the records would run through it
			bar = d.progress(cmd, "exported")
		}
		d.Store = visited{d.Store, func(n int) { bar.at(n, records.count) }}
		err = d.Select(cmd.Context(), d.filter, records.add)
		bar.end()
		err = errors.Join(brokerError(err), records.end())
		if err == nil && records.count == 0 && flags.id != "" {
			return d.unknownID(flags.id)
		}
		return err
	}
	return cmd
}

// exportFlag is -o of `dlq export`.
type exportFlag string

const (
	exportNDJSON exportFlag = "ndjson"
	exportJSON   exportFlag = "json"
)

// String, Set and Type make exportFlag a flag value.
func (o *exportFlag) String() string { return string(*o) }
func (o *exportFlag) Type() string   { return "ndjson|json" }

// Set takes one of the two formats.
func (o *exportFlag) Set(s string) error {
	switch exportFlag(s) {
	case exportNDJSON, exportJSON:
		*o = exportFlag(s)
		return nil
	}
	return usageErrorf("%q is neither ndjson nor json", s)
}

// recordPrinter writes records as they come: lines, or an array with a line each.
type recordPrinter struct {
	out      *bufio.Writer
	array    bool
	terminal bool
	count    int
	line     []byte
}

func (r *recordPrinter) add(e *deadletter.Entry) error {
	r.line = r.line[:0]
	switch {
	case !r.array:
	case r.count == 0:
		r.line = append(r.line, "[\n"...)
	default:
		r.line = append(r.line, ",\n"...)
	}
	r.line = deadletter.AppendLine(r.line, e)
	if !r.array {
		r.line = append(r.line, '\n')
	}
	if r.terminal {
		r.line = safeJSON(r.line)
	}
	r.count++
	_, err := r.out.Write(r.line)
	return err
}

func (r *recordPrinter) end() error {
	if r.array {
		ending := "\n]\n"
		if r.count == 0 {
			ending = "[]\n"
		}
		if _, err := io.WriteString(r.out, ending); err != nil {
			return err
		}
	}
	return r.out.Flush()
}
