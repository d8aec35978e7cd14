// Package monitorcmd has the commands that show the state of queues and hosts.
package monitorcmd

import (
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
)

// Commands returns the top-level commands of this group.
func Commands(p *app.Program) []*cobra.Command {
	return []*cobra.Command{
		statusCommand(p),
		notifyCommand(p),
		statsCommand(p),
		hostsCommand(p),
		auditCommand(p),
		historyCommand(p),
		limitsCommand(p),
	}
}
