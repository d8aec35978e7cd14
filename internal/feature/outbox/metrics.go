package outbox

import (
	"context"
	"database/sql"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/sqldb"
)

const sampleInterval = 5 * time.Second

// Metrics exports the counters of a relay and the gauges of its last sample. The gauges are
// absent while sampling fails.
type Metrics struct {
	published                 *prometheus.CounterVec
	errors                    prometheus.Counter
	backlog, oldest, rejected *prometheus.Desc
	sample                    atomic.Pointer[[]prometheus.Metric]
}

// NewMetrics returns metrics for one relay at a time.
func NewMetrics() *Metrics {
	process := []string{"process"}
	return &Metrics{
		published: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "consumer_outbox_published_total", Help: "Outbox rows that this host published."}, process),
		errors:    prometheus.NewCounter(prometheus.CounterOpts{Name: "consumer_outbox_errors_total", Help: "Database and broker errors of the outbox relay."}),
		backlog:   prometheus.NewDesc("consumer_outbox_backlog", "Committed outbox rows that are not published yet.", process, nil),
		oldest:    prometheus.NewDesc("consumer_outbox_oldest_seconds", "Age of the oldest outbox row.", process, nil),
		rejected:  prometheus.NewDesc("consumer_outbox_rejected", "Invalid rows in consumer_outbox_rejected.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(out chan<- *prometheus.Desc) {
	m.published.Describe(out)
	m.errors.Describe(out)
	out <- m.backlog
	out <- m.oldest
	out <- m.rejected
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(out chan<- prometheus.Metric) {
	sample := m.sample.Load()
	if sample == nil { // no relay runs
		return
	}
	m.published.Collect(out)
	m.errors.Collect(out)
	for _, metric := range *sample {
		out <- metric
	}
}

func (r *Relay) sampleLoop(ctx context.Context) {
	defer r.metrics.sample.Store(nil)
	for {
		start := time.Now()
		sample, _ := r.sample(ctx) // Run reports database errors
		r.metrics.sample.Store(&sample)
		// Counting reads every row, so a large backlog is counted less often.
		if !wait.Sleep(ctx, min(max(sampleInterval, 50*time.Since(start)), time.Minute)) {
			return
		}
	}
}

func (r *Relay) sample(ctx context.Context) ([]prometheus.Metric, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var rejected float64
	var backlogs map[string]backlog
	err := r.db.Read(ctx, func(tx *sqldb.Tx) (err error) {
		backlogs, err = r.backlogs(ctx, tx)
		if err != nil {
			return err
		}
		return tx.Get(ctx, &rejected, "SELECT count(*) FROM "+rejectedTable)
	})
	if err != nil {
		return nil, err
	}
	sample := []prometheus.Metric{prometheus.MustNewConstMetric(r.metrics.rejected, prometheus.GaugeValue, rejected)}
	for name, b := range backlogs {
		sample = append(sample,
			prometheus.MustNewConstMetric(r.metrics.backlog, prometheus.GaugeValue, b.rows, name),
			prometheus.MustNewConstMetric(r.metrics.oldest, prometheus.GaugeValue, b.seconds, name))
	}
	return sample, nil
}

type backlog struct{ rows, seconds float64 }

// backlogs counts rows by process. Names that the target does not list count as "other".
func (r *Relay) backlogs(ctx context.Context, tx *sqldb.Tx) (map[string]backlog, error) {
	all := map[string]backlog{}
	for _, name := range r.target.Processes() {
		all[name] = backlog{}
	}
	return all, tx.Each(ctx, r.queries.backlog, nil, func(rows *sql.Rows) (bool, error) {
		var name string
		var b backlog
		err := rows.Scan(&name, &b.rows, &b.seconds)
		if _, known := all[name]; !known {
			name = "other"
		}
		all[name] = backlog{all[name].rows + b.rows, max(all[name].seconds, b.seconds)}
		return true, err
	})
}
