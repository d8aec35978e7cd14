package setupcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/doctor"
	"github.com/goconsumer/consumer/transport"
)

func doctorCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check brokers and settings for problems",
		Long: `Check connections, permissions, broker settings, handlers and timeouts. Each problem
comes with its consequence and a fix. Nothing is changed. --process also takes topics.

The exit code is 1 if jobs could be lost or cannot run, and 69 if the only such problem
is an unreachable broker. Warnings exit with 0.`,
		Example: "  consumer doctor\n  consumer doctor --process=orders -o json",
		Args:    app.NoArgs,
	}
	var names []string
	app.AddProcessesFlag(cmd, &names, app.AllEnabledByDefault)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		service, picked, topics, err := app.OpenProcessesAndTopics(p, names)
		if err != nil {
			return err
		}
		findings, err := doctor.Run(cmd.Context(), service.ForDoctor(), picked, topics)
		if err != nil {
			return err
		}
		return cmp.Or(app.Render(cmd, *output, findings, printFindings), doctorExit(findings))
	}
	return cmd
}

func printFindings(w io.Writer, findings []host.Finding) {
	counts := map[transport.Severity]int{}
	for i, f := range findings {
		if i == 0 || findingHeading(f) != findingHeading(findings[i-1]) {
			fmt.Fprintln(w, findingHeading(f))
		}
		counts[f.Severity]++
		label := string(f.Severity)
		if f.Severity != transport.SeverityOK && f.Severity != transport.SeverityInfo {
			label = strings.ToUpper(strings.ReplaceAll(label, "_", " "))
		}
		for _, line := range [][3]string{{label, f.Check, f.Message}, {"", "  effect", f.Consequence}, {"", "  fix", f.Fix}} {
			if line[2] != "" {
				fmt.Fprintf(w, "  %-9s  %s: %s\n", line[0], line[1], app.OneLine(line[2], math.MaxInt))
			}
		}
	}
	fmt.Fprintf(w, "\n%d passed, %s, %s, %s of data loss\n", counts[transport.SeverityOK],
		app.Counted(counts[transport.SeverityWarning], "warning", "warnings"), app.Counted(counts[transport.SeverityError], "error", "errors"),
		app.Counted(counts[transport.SeverityDataLoss], "risk", "risks"))
}

func findingHeading(f host.Finding) string {
	if f.Transport == "" { // the finding is about stored work, whose process the config may lack
		return "state store"
	}
	return fmt.Sprintf("%s (transport %s)", f.Process, f.Transport)
}

func doctorExit(findings []host.Finding) (err error) {
	for _, f := range findings {
		switch {
		case f.Unreachable:
			err = &app.ExitError{Code: app.ExitUnreachable, Err: app.ErrReported}
		case f.Severity == transport.SeverityDataLoss, f.Severity == transport.SeverityError:
			return app.ErrReported
		}
	}
	return err
}
