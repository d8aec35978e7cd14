package observe

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

// Deps are the parts of a program that the counts are read from.
type Deps struct {
	*host.Settings
	Connections *host.Connections
	Queues      *host.Queues
	Runner      interface{ Host() *host.Host }

	Fleet interface {
		ops.Roster
		ReadLoad(context.Context) *fleet.Load
	}
	History interface {
		Live(ctx context.Context, processes []string) (map[string]history.Figures, error)
	}
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}
