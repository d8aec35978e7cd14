package hostcmd

import (
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/host"
)

// queueMetrics serves the queue gauges of the enabled processes, for a program that is no host. It leaves
// out a host's counters, whose zeros would look like those of an idle worker.
func queueMetrics(queues *host.Queues) http.Handler {
	exporter := metrics.New()
	for _, process := range queues.Config().Processes {
		if process.Enabled {
			queues.WatchQueue(exporter, process.Name)
		}
	}
	gauges := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := exporter.Registry().Gather()
		return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool {
			return !strings.HasPrefix(f.GetName(), "consumer_queue_") && f.GetName() != "consumer_kafka_lag"
		}), err
	})
	return promhttp.HandlerFor(gauges, promhttp.HandlerOpts{})
}
