// Package all lists the features that every program has.
package all

import (
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/checkpoint"
	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/connloss"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/feature/debounce"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	"github.com/goconsumer/consumer/internal/feature/inserts"
	"github.com/goconsumer/consumer/internal/feature/jobtypes"
	"github.com/goconsumer/consumer/internal/feature/keycheck"
	"github.com/goconsumer/consumer/internal/feature/manifest"
	"github.com/goconsumer/consumer/internal/feature/outbox"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/feature/waiting"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
)

// Features returns the features that a config file can turn on, outermost first. A Service closes
// them in reverse order, so the outbox stops before the database pools are closed.
//
// Tracing is not among them, because its exporters are a heavy dependency. A program puts it first.
func Features(sql databases.Options) []host.Feature {
	return []host.Feature{
		audit.Feature,
		addresses.Feature,
		manifest.Feature,
		reconcile.Feature,
		tracking.Feature,
		tracking.WorkersFeature,
		unique.Feature,
		debounce.Feature,
		idempotency.Feature,
		keycheck.Feature,
		breaker.Feature,
		concurrency.Feature,
		ratelimit.Feature,
		workflow.Feature,
		checkpoint.Feature,
		connloss.Feature,
		databases.Feature(sql),
		outbox.Feature,
		inserts.Feature,
		schedule.Feature,
		fleet.Feature,
		jobtypes.Feature,
		history.Feature,
		outcome.Feature,
		waiting.Feature,
	}
}
