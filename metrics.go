package consumer

import (
	"fmt"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// exportMetrics shows the metrics of own in target until stop is called.
func exportMetrics(own *prometheus.Registry, target prometheus.Registerer) (stop func(), err error) {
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
