package cli

import "github.com/spf13/cobra"

func (p *program) hostsCommand() *cobra.Command { return &cobra.Command{Use: "hosts", Hidden: true} }
