package consumer

import (
	"fmt"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/host"
)

// WithMetrics exports a Worker's consumer_* metrics through r while the Worker runs.
// Workers on different queues can share a registry. Two on one queue would make its scrapes fail.
//
//go:noinline
func WithMetrics(r prometheus.Registerer) Option {
	return newOption(func(s *settings) {
		s.exporter = metrics.Feature
		s.exportMetrics = func(service *host.Service) (func(), error) { return exportMetrics(service, r) }
	})
}

// exportMetrics shows the metrics of a service in target, which may be nil, until stop is called.
func exportMetrics(service *host.Service, target prometheus.Registerer) (stop func(), err error) {
	if target == nil {
		return func() {}, nil
	}
	exporter, _ := host.Lookup[*metrics.Metrics](service)
	own := exporter.Registry()
	// Runtime metrics are the caller's business, and would collide with theirs.
	own.Unregister(collectors.NewGoCollector())
	own.Unregister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	f := &forwarder{}
	f.source.Store(own)
	if err := target.Register(f); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	return func() { f.source.Store(nil) }, nil
}

// forwarder is an unchecked collector, so that several workers can export the same metric
// names. Such a collector cannot be unregistered, so it falls silent instead.
type forwarder struct {
	source atomic.Pointer[prometheus.Registry]
}

func (*forwarder) Describe(chan<- *prometheus.Desc) {}

func (f *forwarder) Collect(out chan<- prometheus.Metric) {
	if source := f.source.Load(); source != nil {
		source.Collect(out)
	}
}
