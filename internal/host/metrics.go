package host

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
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

// FeatureMetrics reads the features side by side, because some wait for a store. The metrics of the whole program get the label
// "processes", which keeps apart the series of several workers that share a registry.
func (r *Runner) FeatureMetrics() []Metric {
	hosted := r.hostedProcesses()
	byFeature := make([][]Metric, len(r.features.list))
	var reading sync.WaitGroup
	for i, a := range r.features.list {
		if a.ProcessMetrics != nil {
			reading.Go(func() { byFeature[i] = a.ProcessMetrics() })
		} else if a.Metrics != nil {
			reading.Go(func() {
				for _, metric := range a.Metrics() {
					byFeature[i] = append(byFeature[i], metric.With("processes", hosted))
				}
			})
		}
	}
	reading.Wait()
	return slices.Concat(byFeature...)
}

func (r *Runner) hostedProcesses() string {
	var hosted []string
	if host := r.Host(); host != nil {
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

// Exporter publishes the metrics of a Host. As an interface, it keeps Prometheus out of other programs.
type Exporter interface {
	Listener() core.Listener
	ExpectTypes(process string, types ...string)
	WatchProcesses(func() []ProcessSample)
	WatchQueueSamples(process string, inspect func(context.Context) (core.QueueStats, time.Time, error))
	UnwatchQueue(process string)
}

// Exporter returns nil unless a feature has one.
func (r *Runner) Exporter() (exporter Exporter) {
	for _, a := range r.features.list {
		exporter = cmp.Or(exporter, a.Exporter)
	}
	return exporter
}

// exportProcesses updates the processes whose queues have gauges.
func (h *Host) exportProcesses(started, stopped []string) {
	if h.exporter == nil {
		return
	}
	for _, name := range started {
		h.runner.queues.WatchQueue(h.exporter, name)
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
