// Package metrics turns the engine's events and the values of the other features into Prometheus metrics.
//
// Labels never contain text from messages: type is the registered type or pattern that
// matched, or "other".
package metrics

import (
	"cmp"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Metrics holds a host's consumer_* metrics in a private registry, along with the Go runtime
// and process collectors.
type Metrics struct {
	registry *prometheus.Registry
	gauges   *gauges

	jobs               *prometheus.CounterVec
	duration           *prometheus.HistogramVec
	wait               *prometheus.HistogramVec
	delayError         *prometheus.HistogramVec
	settleErrors       *prometheus.CounterVec
	staleSettlements   *prometheus.CounterVec
	redeliveries       *prometheus.CounterVec
	deadLetterOverflow *prometheus.CounterVec
	priorityIgnored    *prometheus.CounterVec
	published          *prometheus.CounterVec
	prefetchRequeued   *prometheus.CounterVec
	skipped            *prometheus.CounterVec
	risks              *prometheus.GaugeVec

	mu     sync.RWMutex
	series map[seriesKey]*series // cached, because a label lookup costs more than an increment
	waits  sync.Map              // the same for wait, by process
}

type seriesKey struct {
	process string
	jobType string
	outcome core.Outcome
}

// series holds the metrics that a finished job updates.
type series struct {
	jobs     prometheus.Counter
	duration prometheus.Observer
}

// New creates and registers the metrics.
func New() *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry(), gauges: newGauges(), series: map[seriesKey]*series{}}
	m.jobs = m.counter("jobs_total", "Job outcomes confirmed by the broker.", "type", "outcome")
	m.duration = m.histogram("job_duration_seconds", "Run time of handlers.", prometheus.ExponentialBuckets(0.001, 2.5, 14), "type")
	m.wait = m.histogram("job_wait_seconds", "Time from a job's due time to its start.", prometheus.ExponentialBuckets(0.001, 4, 12))
	m.delayError = m.histogram("delay_error_seconds", "How late a delayed job became ready.", prometheus.ExponentialBuckets(0.001, 2, 14))
	m.settleErrors = m.counter("settle_errors_total", "Settlements that failed and were retried.")
	m.staleSettlements = m.counter("stale_settlements_total", "Results dropped because ownership of the job was lost.")
	m.redeliveries = m.counter("redeliveries_total", "Unacknowledged jobs that were redelivered.", "cause")
	m.deadLetterOverflow = m.counter("dead_letter_overflow_total", "Dead letters dropped by on_full: drop_oldest.")
	m.priorityIgnored = m.counter("priority_ignored_total", "Jobs with a priority on a process that ignores it.")
	m.published = m.counter("published_total", "Jobs stored by this host's publishers.")
	m.prefetchRequeued = m.counter("prefetch_requeued_total", "Fetched jobs requeued because they could not start soon.")
	m.skipped = m.counter("jobs_skipped_total", "Jobs discarded because they have no handler.")
	m.risks = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "broker_risks", Help: "Broker settings that can lose or strand jobs; the broker.risk log lines name them.",
	}, []string{"process", "check"})
	m.registry.MustRegister(m.risks, m.gauges, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

const namespace = "consumer"

// counter registers a counter with the process label and the given ones.
func (m *Metrics) counter(name, help string, labels ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}, append([]string{"process"}, labels...))
	m.registry.MustRegister(c)
	return c
}

func (m *Metrics) histogram(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Namespace: namespace, Name: name, Help: help, Buckets: buckets}, append([]string{"process"}, labels...))
	m.registry.MustRegister(h)
	return h
}

// startAtZero creates a process's series in advance, so that rate() sees their first
// increment.
func (m *Metrics) startAtZero(process string) {
	for _, counter := range []*prometheus.CounterVec{
		m.settleErrors, m.staleSettlements, m.deadLetterOverflow, m.priorityIgnored, m.published, m.prefetchRequeued, m.skipped,
	} {
		counter.WithLabelValues(process)
	}
	for _, histogram := range []*prometheus.HistogramVec{m.wait, m.delayError} {
		histogram.WithLabelValues(process)
	}
	m.redeliveries.WithLabelValues(process, "orphan")
	m.startType(process, "other")
	m.duration.WithLabelValues(process, "other")
}

// ExpectTypes exports the dead jobs of the given registered types as 0, so that an alert on increase() sees the first
// one. The other series of a type start with its first job, because a program may register thousands.
func (m *Metrics) ExpectTypes(process string, types ...string) {
	for _, jobType := range types {
		m.jobs.WithLabelValues(process, jobType, string(core.OutcomeDead))
	}
}

// startType exports jobs_total as 0 for every outcome of a type, so that increase() sees the first job of each.
func (m *Metrics) startType(process, jobType string) {
	for _, outcome := range []core.Outcome{
		core.OutcomeSuccess, core.OutcomeRequeued, core.OutcomeDead, core.OutcomeDiscarded, core.OutcomeDeferred, core.OutcomeReleased,
	} {
		m.jobs.WithLabelValues(process, jobType, string(outcome))
	}
}

// Handler serves the Prometheus text format.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{})
}

// Listener counts events. It does not block.
func (m *Metrics) Listener() core.Listener { return m.count }

func (m *Metrics) count(e *core.Event) {
	switch e.Kind {
	case eventkind.Started:
		if e.Wait > 0 { // 0: not known
			m.waitOf(e.Process).Observe(e.Wait.Seconds())
		}
	case eventkind.Finished:
		s := m.seriesOf(seriesKey{e.Process, e.Type, e.Outcome})
		s.jobs.Inc()
		if e.Outcome == core.OutcomeDiscarded && e.Reason == jobrun.ReasonUnregistered {
			m.skipped.WithLabelValues(e.Process).Inc()
		}
		if e.Cost > 0 && e.Reason != jobrun.ReasonPostponed { // otherwise no handler ran
			s.duration.Observe(e.Cost.Seconds())
		}
	case core.EventDelayLate:
		m.delayError.WithLabelValues(e.Process).Observe(e.Wait.Seconds())
	case eventkind.SettleError:
		m.settleErrors.WithLabelValues(e.Process).Inc()
	case eventkind.Stale:
		m.staleSettlements.WithLabelValues(e.Process).Inc()
	case core.EventRedelivered:
		m.redeliveries.WithLabelValues(e.Process, e.Cause).Add(float64(e.N))
	case core.EventDeadOverflow:
		m.deadLetterOverflow.WithLabelValues(e.Process).Add(float64(e.N))
	case eventkind.PriorityIgnored:
		m.priorityIgnored.WithLabelValues(e.Process).Inc()
	case eventkind.Risks:
		m.risks.WithLabelValues(e.Process, e.Cause).Set(float64(e.N))
	case eventkind.PrefetchRequeued:
		m.prefetchRequeued.WithLabelValues(e.Process).Add(float64(e.N))
	case eventkind.Published:
		m.published.WithLabelValues(e.Process).Add(float64(e.N))
	}
}

func (m *Metrics) waitOf(process string) prometheus.Observer {
	cached, _ := m.waits.Load(process)
	wait, isCached := cached.(prometheus.Observer)
	if !isCached {
		wait = m.wait.WithLabelValues(process)
		m.waits.Store(process, wait)
	}
	return wait
}

func (m *Metrics) seriesOf(key seriesKey) *series {
	m.mu.RLock()
	s := m.series[key]
	m.mu.RUnlock()
	if s != nil {
		return s
	}
	jobType := cmp.Or(key.jobType, "other")
	m.startType(key.process, jobType)
	s = &series{
		jobs:     m.jobs.WithLabelValues(key.process, jobType, string(key.outcome)),
		duration: m.duration.WithLabelValues(key.process, jobType),
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.series[key] = s
	return s
}

// Registry returns the registry that Handler serves, for adding collectors.
func (m *Metrics) Registry() *prometheus.Registry { return m.registry }
