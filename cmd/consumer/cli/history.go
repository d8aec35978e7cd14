package cli

import "github.com/spf13/cobra"

func (p *program) historyCommand() *cobra.Command {
	return &cobra.Command{Use: "history", Hidden: true}
}
