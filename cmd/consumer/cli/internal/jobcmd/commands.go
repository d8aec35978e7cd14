// Package jobcmd has the commands that publish, show and change jobs and dead letters.
package jobcmd

import (
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
)

// Commands returns the top-level commands of this group.
func Commands(p *app.Program) []*cobra.Command {
	return []*cobra.Command{
		publishCommand(p),
		jobsCommand(p),
		dlqCommand(p),
		failuresCommand(p),
		peekCommand(p),
		emptyCommand(p),
		eraseCommand(p),
		rewindCommand(p),
		moveCommand(p),
	}
}
