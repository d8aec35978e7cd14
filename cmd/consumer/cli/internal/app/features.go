package app

import (
	"slices"

	"github.com/goconsumer/consumer/internal/feature/all"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/webhook"
)

// features lists the optional features of the binary, outermost first. Each stays off
// unless the config or the environment turns it on.
func (p *Program) features() []host.Feature {
	common := all.Features(databases.Options{Drivers: p.Opts.Databases})
	return slices.Concat([]host.Feature{p.tracing}, common, []host.Feature{p.handlersFeature, p.reportDroppedLines, webhook.Feature(nil), metrics.Feature})
}
