package cli

import "github.com/spf13/cobra"

func (p *program) failuresCommand() *cobra.Command {
	return &cobra.Command{Use: "failures", Hidden: true}
}
