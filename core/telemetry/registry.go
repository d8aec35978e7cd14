package telemetry

import "github.com/prometheus/client_golang/prometheus"

// Registry returns the registry that Handler serves, for adding collectors.
func (m *Metrics) Registry() *prometheus.Registry { return m.registry }
