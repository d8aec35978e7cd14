package cli

import "github.com/spf13/cobra"

func (p *program) emptyCommand() *cobra.Command { return &cobra.Command{Use: "empty", Hidden: true} }
