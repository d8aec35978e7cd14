package workflow

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics reports the figures of the latest poll. They cover the whole store.
type metrics struct{ latest atomic.Pointer[figures] }

type figures struct {
	*agenda
	unpublished map[string]unpublishedSteps
}

var (
	storedDesc      = prometheus.NewDesc("consumer_workflows", "Workflows in the state store.", []string{"state"}, nil)
	stalledDesc     = prometheus.NewDesc("consumer_workflows_stalled", "Running workflows that wait for a process that no live host runs.", nil, nil)
	finishedDesc    = prometheus.NewDesc("consumer_workflows_finished_total", "Workflows that have ended, on all hosts.", []string{"state"}, nil)
	unpublishedDesc = prometheus.NewDesc("consumer_workflow_steps_unpublished", "Workflow steps that are ready and that their broker has not confirmed.", []string{"process"}, nil)
)

func (m *metrics) collect(out chan<- prometheus.Metric) {
	latest := m.latest.Load()
	if latest == nil {
		return
	}
	out <- prometheus.MustNewConstMetric(stalledDesc, prometheus.GaugeValue, float64(latest.stalled))
	for _, state := range States() {
		out <- prometheus.MustNewConstMetric(storedDesc, prometheus.GaugeValue, float64(latest.byState[state]), string(state))
		if state != Running {
			out <- prometheus.MustNewConstMetric(finishedDesc, prometheus.CounterValue, float64(latest.ended[state]), string(state))
		}
	}
	for process, pending := range latest.unpublished {
		out <- prometheus.MustNewConstMetric(unpublishedDesc, prometheus.GaugeValue, float64(pending.size), process)
	}
}
