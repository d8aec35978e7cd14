package cli

import (
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/config"
)

func (p *program) configSchemaCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of the config file",
		Long: "Print the JSON Schema of the config file, for completion and validation in editors.\n" +
			"The output is always JSON.",
		Example: "  consumer config schema > consumer.schema.json",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return writeJSON(cmd.OutOrStdout(), config.JSONSchema(p.transports(), p.formats()...))
		},
	}
	addOutputFlag(cmd)
	return cmd
}
