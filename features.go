package consumer

import (
	"github.com/goconsumer/consumer/internal/feature/concurrency"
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

// defaultFeatures lists the features that a config file can turn on without linking a
// heavy dependency, outermost first. Others are added by an Option.
func defaultFeatures() []host.Feature {
	return []host.Feature{
		tracking.Feature, unique.Feature, debounce.Feature, idempotency.Feature, concurrency.Feature, ratelimit.Feature,
		workflow.Feature, outbox.Feature, schedule.Feature, fleet.Feature, history.Feature,
	}
}
