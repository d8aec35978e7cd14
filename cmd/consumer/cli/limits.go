package cli

import "github.com/spf13/cobra"

func (p *program) limitsCommand() *cobra.Command { return &cobra.Command{Use: "limits", Hidden: true} }
