package cli

import (
	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/feature/debounce"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	"github.com/goconsumer/consumer/internal/feature/outbox"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
	"github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
)

// features lists the optional features of the binary, outermost first. Each stays off
// unless the config or the environment turns it on.
func (p *program) features() []host.Feature {
	return []host.Feature{
		p.tracing,
		tracking.Feature,
		unique.Feature,
		debounce.Feature,
		idempotency.Feature,
		concurrency.Feature,
		ratelimit.Feature,
		workflow.Feature,
		databases.Feature(databases.Options{Drivers: p.opts.Databases}),
		outbox.Feature,
		schedule.Feature,
		fleet.Feature,
		history.Feature,
		p.handlersFeature,
	}
}
