package setupcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

func configCommand(p *app.Program) *cobra.Command {
	return app.Group(&cobra.Command{
		Use:     "config",
		Short:   "Check and inspect the config file",
		Example: `  consumer config check`,
	},
		configCheckCommand(p), configShowCommand(p), configSchemaCommand(p))
}

func configCheckCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "check",
		Short:   "Validate the config file",
		Long:    `Print every error in the config file with its line. The exit code is 78 if there is one.`,
		Example: `  consumer config check --config=production.yaml`,
		Args:    app.NoArgs,
	}
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, err := p.LoadHosted(false)
		if err == nil {
			host.WarnMissingCommands(cfg, p.Logger)
			_, err = p.Pick(cfg, nil)
		}
		errs, ok := errors.AsType[config.Errors](err)
		if err != nil && !ok {
			return err
		}
		if err := printConfigErrors(cmd, *output, errs); err != nil {
			return err
		}
		if ok {
			return &app.ExitError{Code: app.ExitConfig, Err: app.ErrReported}
		}
		if *output == app.OutputTable {
			fmt.Fprintf(cmd.OutOrStdout(), "%s: ok, %s\n", cfg.Path, app.Counted(len(cfg.Processes), "process", "processes"))
		}
		return nil
	}
	return cmd
}

// configErrorRow is one error in the output of config check. Line is 0 if it has no position.
type configErrorRow struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Column int    `json:"column"`
	Text   string `json:"text"`
}

func printConfigErrors(cmd *cobra.Command, output app.OutputFlag, errs config.Errors) error {
	rows := slicex.Map(errs, func(f config.Error) configErrorRow { return configErrorRow{f.File, f.Line, f.Column, f.Text} })
	return app.Render(cmd, output, rows, func(w io.Writer, _ []configErrorRow) {
		for _, f := range errs {
			fmt.Fprintln(w, f.Error())
		}
	})
}

// configValueRow is one row in the output of config show.
type configValueRow struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Source string `json:"source"`
}

func configShowCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show",
		Short:   "Print the effective settings",
		Long:    `Print every effective setting and where it comes from. Secrets are masked.`,
		Example: `  consumer config show`,
		Args:    app.NoArgs,
	}
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, err := p.LoadConfig()
		if err != nil {
			return err
		}
		rows := slicex.Map(cfg.Values(), func(v config.Value) configValueRow { return configValueRow{v.Key, v.Text, v.Source} })
		return app.Render(cmd, *output, rows, func(w io.Writer, rows []configValueRow) {
			t := app.NewTable(w, "key", "value", "source")
			for _, v := range rows {
				t.AppendRow([]any{v.Key, v.Value, v.Source})
			}
			t.Render()
		})
	}
	return cmd
}
