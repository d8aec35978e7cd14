package host

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer/core/telemetry"
)

// PrometheusFeature exports the metrics of a Host and of the other features. Its Value is a *telemetry.Metrics.
func PrometheusFeature(s *Service) (Attachment, error) {
	if s.Role() != RoleHost {
		return Attachment{}, nil
	}
	metrics := telemetry.NewMetrics()
	err := metrics.Registry().Register(featureCollector{s})
	return Attachment{Name: "metrics", Value: metrics}, err
}

// featureCollector is unchecked, because a reload may change the labels.
type featureCollector struct{ service *Service }

func (featureCollector) Describe(chan<- *prometheus.Desc) {}

// Collect reads the features side by side, because some wait for a store.
func (c featureCollector) Collect(out chan<- prometheus.Metric) {
	var reading sync.WaitGroup
	for _, a := range c.service.attachments {
		if a.Metrics == nil {
			continue
		}
		reading.Go(func() {
			for _, metric := range a.Metrics() {
				out <- toPrometheus(metric)
			}
		})
	}
	reading.Wait()
}

func toPrometheus(m Metric) prometheus.Metric {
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
