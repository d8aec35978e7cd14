package metrics

import (
	"context"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// FeatureFor is Feature for a program with a registry of its own, which shows the metrics while the Host runs.
// target may be nil.
func FeatureFor(target prometheus.Registerer) func(*host.Roles) (host.Attachment, error) {
	return func(s *host.Roles) (host.Attachment, error) {
		attachment, err := Feature(s)
		metrics, isHost := attachment.Exporter.(*Metrics)
		if !isHost || target == nil {
			return attachment, err
		}
		// Runtime metrics are the caller's business, and would collide with theirs.
		metrics.registry.Unregister(collectors.NewGoCollector())
		metrics.registry.Unregister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
		f := &forwarder{}
		attachment.Verify = func(context.Context) error {
			if err := target.Register(f); err != nil {
				return core.Setupf("register metrics: %s", err)
			}
			return nil
		}
		attachment.Start = func(context.Context) (stop func()) {
			f.source.Store(metrics.registry)
			return func() { f.source.Store(nil) }
		}
		return attachment, err
	}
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
