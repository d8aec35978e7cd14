package status

import (
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/inserts"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/observe"
)

// Deps are the parts of a program that the checks read. Each new check may read more of a feature, so these are no interfaces.
type Deps struct {
	*host.Settings
	Connections *host.Connections
	Stores      *host.Stores
	Queues      *host.Queues

	Addresses *addresses.Book
	Breakers  *breaker.Breakers
	Databases *databases.Pools
	Fleet     *fleet.Feature
	History   *history.Feature
	Inserts   *inserts.Feature
	Outcomes  *outcome.Feature
	Schedules *schedule.Feature
	Tracking  *tracking.Feature
	Workflows *workflow.Workflows
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker

	Observe *observe.Deps
}
