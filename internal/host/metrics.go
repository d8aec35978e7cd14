package host

import (
	"context"
	"maps"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Metric is a gauge or a counter of a feature, with its current value.
type Metric struct {
	Name, Help string
	IsCounter  bool
	Labels     map[string]string
	Value      float64
}

// With returns a copy of m with a further label.
func (m Metric) With(label, value string) Metric {
	labels := map[string]string{label: value}
	maps.Copy(labels, m.Labels)
	m.Labels = labels
	return m
}

// Is returns a copy of m with a value.
func (m Metric) Is(value float64) Metric {
	m.Value = value
	return m
}

// IsTrue returns a copy of m whose value is 1 or 0.
func (m Metric) IsTrue(condition bool) Metric {
	if condition {
		return m.Is(1)
	}
	return m.Is(0)
}

// WithHostLabel adds the label "processes", which lists the hosted processes. It keeps apart the series
// of several workers that share a registry.
func (s *Service) WithHostLabel(read func() []Metric) func() []Metric {
	return func() (labelled []Metric) {
		hosted := s.hostedProcesses()
		for _, metric := range read() {
			labelled = append(labelled, metric.With("processes", hosted))
		}
		return labelled
	}
}

func (s *Service) hostedProcesses() string {
	var hosted []string
	if host := s.Host(); host != nil {
		for _, status := range host.Manager().Status() {
			hosted = append(hosted, status.Name)
		}
	}
	return strings.Join(hosted, ",")
}

// ProcessSample holds the gauge values of one process.
type ProcessSample struct {
	Process  string
	Up       bool
	Inflight int
	Stuck    int
	Restarts int64
}

// Exporter is the Value of the metrics feature.
type Exporter interface {
	Listener() core.Listener
	ExpectTypes(process string, types ...string)
	WatchProcesses(func() []ProcessSample)
	WatchQueueSamples(process string, inspect func(context.Context) (core.QueueStats, time.Time, error))
	UnwatchQueue(process string)
}

// exportProcesses updates the processes whose queues have gauges.
func (h *Host) exportProcesses(started, stopped []string) {
	if h.exporter == nil {
		return
	}
	for _, name := range started {
		h.service.WatchQueue(h.exporter, name)
	}
	for _, name := range stopped {
		h.exporter.UnwatchQueue(name)
	}
}

func (h *Host) samples() []ProcessSample {
	var out []ProcessSample
	for _, s := range h.manager.Status() {
		out = append(out, ProcessSample{
			Process: s.Name, Up: s.Ready, Inflight: s.Running, Stuck: s.Stuck, Restarts: s.Restarts,
		})
	}
	return out
}

// MetricReaders returns the Attachment.Metrics of the features that have any.
func (s *Service) MetricReaders() (readers []func() []Metric) {
	for _, a := range s.attachments {
		if a.Metrics != nil {
			readers = append(readers, a.Metrics)
		}
	}
	return readers
}
