package manage

import (
	"context"
	"encoding/json"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// Deps are the parts of a program that changes to jobs use. A feature hears of a change only through Features.
type Deps struct {
	*host.Settings
	Connections *host.Connections
	Stores      *host.Stores
	Queues      *host.Queues
	Publishers  *host.Publishers
	Features    *host.Features

	Addresses interface {
		WasNeverUsed(ctx context.Context, process string) bool
	}
	Checkpoints checkpoints
	Inserts     interface {
		ApplyCancellations(ctx context.Context, id string)
		FirstOf(ctx context.Context, id string) string
		ReviewAll(ctx context.Context, tracker *track.Tracker, only string)
		ReviewJobs(ctx context.Context, tracker *track.Tracker, only string, ids ...string) (found bool)
	}
	Outbox interface {
		HasLater(context.Context, tracking.Job) (later, checked bool)
	}
	Tracking interface {
		CheckWorkers(ctx context.Context, process string) error
	}
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}

type checkpoints interface {
	Stored(ctx context.Context, process string, job *core.Job) (value json.RawMessage, found bool)
}
