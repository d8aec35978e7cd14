package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer/internal/host"
)

// Feature is the feature that exports the metrics of a Host and of the other features. Its Exporter is a *Metrics.
func Feature(s *host.Roles) (host.Attachment, error) {
	if s.Role() != host.RoleHost {
		return host.Attachment{}, nil
	}
	metrics := New()
	return host.Attachment{Name: "metrics", Exporter: metrics}, metrics.Registry().Register(featureCollector{s.Runner})
}

// featureCollector is unchecked, because a reload may change the labels.
type featureCollector struct{ runner *host.Runner }

func (featureCollector) Describe(chan<- *prometheus.Desc) {}

func (c featureCollector) Collect(out chan<- prometheus.Metric) {
	for _, metric := range c.runner.FeatureMetrics() {
		out <- toPrometheus(metric)
	}
}

func toPrometheus(m host.Metric) prometheus.Metric {
	kind := prometheus.GaugeValue
	if m.IsCounter {
		kind = prometheus.CounterValue
	}
	desc := prometheus.NewDesc(m.Name, m.Help, nil, m.Labels)
	metric, err := prometheus.NewConstMetric(desc, kind, m.Value)
	if err != nil {
		return prometheus.NewInvalidMetric(desc, err)
	}
	return metric
}
