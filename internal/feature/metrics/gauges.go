package metrics

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	inspectInterval = time.Second      // minimum time between inspections of a queue
	inspectTimeout  = 5 * time.Second  // limit of one inspection
	scrapeWait      = time.Second      // how long a scrape waits for fresh statistics
	staleAfter      = 30 * time.Second // older statistics are not exported
)

// WatchProcesses sets the source of the process gauges. fn is called on every scrape and must
// not block.
func (m *Metrics) WatchProcesses(fn func() []host.ProcessSample) {
	m.gauges.mu.Lock()
	defer m.gauges.mu.Unlock()
	m.gauges.processes = fn
}

// WatchQueueSamples exports a process's queue gauges and initializes its counters to zero. Scrapes call inspect at most
// once a second and wait up to a second for it. They then export the latest result, unless it is older than 30 s.
//
// inspect also returns when the statistics were taken, because the hosts of a fleet share their counts. The zero time means now.
func (m *Metrics) WatchQueueSamples(process string, inspect func(ctx context.Context) (core.QueueStats, time.Time, error)) {
	m.startAtZero(process)
	m.gauges.mu.Lock()
	defer m.gauges.mu.Unlock()
	m.gauges.queues = append(m.gauges.queues, &queue{process: process, inspect: inspect})
}

// UnwatchQueue undoes WatchQueueSamples.
func (m *Metrics) UnwatchQueue(process string) {
	m.risks.DeletePartialMatch(prometheus.Labels{"process": process})
	m.gauges.mu.Lock()
	defer m.gauges.mu.Unlock()
	// A copy: a scrape may be reading the slice.
	m.gauges.queues = slices.DeleteFunc(slices.Clone(m.gauges.queues), func(q *queue) bool { return q.process == process })
}

// gauges is the collector for metrics that are sampled at scrape time.
type gauges struct {
	up, restarts, inflight, stuck             *prometheus.Desc
	ready, delayed, dead, oldest, lag, queued *prometheus.Desc
	waiting, waitingOldest, age               *prometheus.Desc

	mu        sync.Mutex
	processes func() []host.ProcessSample
	queues    []*queue
}

func newGauges() *gauges {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(prometheus.BuildFQName(namespace, "", name), help, append([]string{"process"}, labels...), nil)
	}
	return &gauges{
		waiting:       desc("queue_waiting", "Due jobs that a limit or circuit breaker holds back.", "reason"),
		waitingOldest: desc("queue_waiting_oldest_seconds", "Time since the oldest of those jobs became due.", "reason"),

		up:       desc("process_up", "1 when the process is subscribed and fetching, or paused."),
		restarts: desc("process_restarts_total", "Restarts after crashes."),
		inflight: desc("inflight", "Running handlers."),
		stuck:    desc("handlers_stuck", "Handlers that ignored their cancellation and have not returned."),
		ready:    desc("queue_ready", "Jobs waiting to run, as reported by the broker."),
		delayed:  desc("queue_delayed", "Jobs waiting to become due."),
		dead:     desc("queue_dead", "Dead letters."),
		oldest:   desc("queue_oldest_seconds", "Time since the oldest ready job became due."),
		age:      desc("queue_sample_age_seconds", "Time since the jobs of the queue were counted."),
		lag:      desc("kafka_lag", "Records behind the end of the topic."),
		queued:   desc("queue_in_flight", "Jobs taken by consumers and not settled, as reported by the broker."),
	}
}

// Describe sends nothing, which makes the collector unchecked: its metrics vary by broker.
func (g *gauges) Describe(chan<- *prometheus.Desc) {}

// Collect runs on a goroutine of the Prometheus client, where a panic would crash the program.
// Both collect methods therefore recover from panics in callbacks.
func (g *gauges) Collect(out chan<- prometheus.Metric) {
	g.mu.Lock()
	processes, queues := g.processes, g.queues
	g.mu.Unlock()
	g.collectProcesses(processes, out)
	g.collectQueues(queues, out)
}

func (g *gauges) collectProcesses(processes func() []host.ProcessSample, out chan<- prometheus.Metric) {
	defer func() { _ = recover() }()
	if processes == nil {
		return
	}
	for _, s := range processes() {
		up := 0.0
		if s.Up {
			up = 1
		}
		out <- prometheus.MustNewConstMetric(g.up, prometheus.GaugeValue, up, s.Process)
		out <- prometheus.MustNewConstMetric(g.restarts, prometheus.CounterValue, float64(s.Restarts), s.Process)
		out <- prometheus.MustNewConstMetric(g.inflight, prometheus.GaugeValue, float64(s.Inflight), s.Process)
		out <- prometheus.MustNewConstMetric(g.stuck, prometheus.GaugeValue, float64(s.Stuck), s.Process)
	}
}

func (g *gauges) collectQueues(queues []*queue, out chan<- prometheus.Metric) {
	scrape, cancel := context.WithTimeout(context.Background(), scrapeWait)
	defer cancel()
	for _, q := range queues {
		q.refresh()
	}
	for _, q := range queues {
		stats, age := q.read(scrape.Done())
		if age >= staleAfter {
			continue
		}
		out <- prometheus.MustNewConstMetric(g.age, prometheus.GaugeValue, age.Seconds(), q.process)
		for desc, value := range map[*prometheus.Desc]*int64{
			g.ready: stats.Ready, g.delayed: stats.Delayed, g.queued: stats.InFlight, g.dead: stats.Dead, g.lag: stats.Lag,
		} {
			if value != nil {
				out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(*value), q.process)
			}
		}
		if stats.OldestSeconds == nil && stats.Ready != nil && *stats.Ready == 0 {
			stats.OldestSeconds = new(0.0)
		}
		if stats.OldestSeconds != nil {
			out <- prometheus.MustNewConstMetric(g.oldest, prometheus.GaugeValue, *stats.OldestSeconds, q.process)
		}
		for _, r := range cmp.Or(stats.Waiting, &core.Waiting{}).Reasons {
			out <- prometheus.MustNewConstMetric(g.waiting, prometheus.GaugeValue, float64(r.Jobs), q.process, r.Reason)
			out <- prometheus.MustNewConstMetric(g.waitingOldest, prometheus.GaugeValue, r.OldestSeconds, q.process, r.Reason)
		}
	}
}

// queue caches the statistics of one queue.
type queue struct {
	process string
	inspect func(ctx context.Context) (core.QueueStats, time.Time, error)

	mu        sync.Mutex
	startedAt time.Time
	pending   chan struct{} // closed when the running inspection returns; nil = none
	stats     core.QueueStats
	updatedAt time.Time
}

// refresh starts an inspection unless one is running or recent.
func (q *queue) refresh() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending != nil || time.Since(q.startedAt) < inspectInterval {
		return
	}
	q.startedAt = time.Now()
	done := make(chan struct{})
	q.pending = done
	go func() { // bounded by inspectTimeout
		defer close(done)
		stats, at, ok := q.inspectOnce()
		q.mu.Lock()
		defer q.mu.Unlock()
		q.pending = nil
		if ok {
			q.stats = stats
			q.updatedAt = at
		}
	}()
}

func (q *queue) inspectOnce() (stats core.QueueStats, at time.Time, ok bool) {
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), inspectTimeout)
	defer cancel()
	stats, at, err := q.inspect(ctx)
	return stats, cmp.Or(at, time.Now()), err == nil
}

// read waits until deadline for a running inspection. It returns the cached statistics and
// their age, which is very high if there are none.
func (q *queue) read(deadline <-chan struct{}) (core.QueueStats, time.Duration) {
	q.mu.Lock()
	pending := q.pending
	q.mu.Unlock()
	if pending != nil {
		select {
		case <-pending:
		case <-deadline:
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.stats, time.Since(q.updatedAt)
}
