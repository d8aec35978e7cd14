// Package controlcmd has the commands that pause, resize and restart processes, and operate their breakers.
package controlcmd

import (
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/fleet"
)

// Commands returns the top-level commands of this group.
func Commands(p *app.Program) []*cobra.Command {
	return []*cobra.Command{
		pauseCommand(p, "pause", "Stop fetching jobs and let running ones finish or yield", (*fleet.Feature).Pause),
		pauseCommand(p, "resume", "Fetch jobs again after a pause", (*fleet.Feature).Resume),
		concurrencyCommand(p),
		controlCommand(p, "restart", "Restart a process gracefully"),
		controlCommand(p, "start", "Start a stopped or failed process"),
		controlCommand(p, "stop", "Stop a process gracefully and keep its host running"),
		breakersCommand(p),
	}
}
