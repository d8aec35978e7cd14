package move

import (
	"context"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

// Deps are the parts of a program that a move uses. A feature hears of the move only through Features.
type Deps struct {
	*host.Settings
	Connections *host.Connections
	Stores      *host.Stores
	Queues      *host.Queues
	Publishers  *host.Publishers
	Features    *host.Features

	Addresses interface {
		FindSplits(context.Context, *config.Process) []addresses.Split
		OfRemoved(ctx context.Context, name string) ([]addresses.Previous, error)
		Previous(context.Context, *config.Process) ([]addresses.Previous, error)
		WasHosted(context.Context, *config.Process) bool
	}
	Fleet ops.Roster
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}
