// Package metrics, for applications, exports the metrics of a [consumer.Worker] to Prometheus. It is a package of
// its own, so that other programs do not link the Prometheus client.
package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/wiring"
)

// WithMetrics exports a Worker's consumer_* metrics through r while the Worker runs.
// Workers on different queues can share a registry. Two on one queue would make its scrapes fail.
func WithMetrics(r prometheus.Registerer) consumer.Option {
	return exporterOption[consumer.Option](wiring.OnRoles(metrics.FeatureFor(r)))
}

// exporterUser is the parameter of a consumer.Option.
type exporterUser interface{ UseExporter(feature any) }

// exporterOption lets the compiler infer that type, which is not exported.
func exporterOption[O ~func(S), S exporterUser](feature any) O {
	return func(settings S) { settings.UseExporter(feature) }
}
