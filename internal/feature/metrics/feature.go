package metrics

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer/internal/host"
)

// Feature exports the metrics of a Host and of the other features. Its Value is a *Metrics.
func Feature(s *host.Service) (host.Attachment, error) {
	if s.Role() != host.RoleHost {
		return host.Attachment{}, nil
	}
	metrics := New()
	err := metrics.Registry().Register(featureCollector{s})
	return host.Attachment{Name: "metrics", Value: metrics}, err
}

// featureCollector is unchecked, because a reload may change the labels.
type featureCollector struct{ service *host.Service }

func (featureCollector) Describe(chan<- *prometheus.Desc) {}

// Collect reads the features side by side, because some wait for a store.
func (c featureCollector) Collect(out chan<- prometheus.Metric) {
	var reading sync.WaitGroup
	for _, read := range c.service.MetricReaders() {
		reading.Go(func() {
			for _, metric := range read() {
				out <- toPrometheus(metric)
			}
		})
	}
	reading.Wait()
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
