package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/history"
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
	counted, err := r.count(ctx)
	if err != nil {
		return nil, err
	}
	sample := []prometheus.Metric{prometheus.MustNewConstMetric(r.metrics.rejected, prometheus.GaugeValue, counted.Rejected)}
	for name, b := range counted.Backlogs {
		sample = append(sample,
			prometheus.MustNewConstMetric(r.metrics.backlog, prometheus.GaugeValue, b.Rows, name),
			prometheus.MustNewConstMetric(r.metrics.oldest, prometheus.GaugeValue, b.Seconds, name))
	}
	return sample, nil
}

// counts are what the hosts of a fleet share.
type counts struct {
	Backlogs map[string]backlog `json:"backlogs"`
	Rejected float64            `json:"rejected"`
}

type backlog struct {
	Rows    float64 `json:"rows"`
	Seconds float64 `json:"seconds"`
}

// byProcess counts the rows of any other process as "other".
func (c counts) byProcess(processes []string) map[string]backlog {
	all := map[string]backlog{}
	for _, name := range processes {
		all[name] = backlog{}
	}
	for name, b := range c.Backlogs {
		if _, known := all[name]; !known {
			name = "other"
		}
		all[name] = backlog{all[name].Rows + b.Rows, max(all[name].Seconds, b.Seconds)}
	}
	return all
}

func (r *Relay) count(ctx context.Context) (counts, error) {
	target, isHosted := r.target.(outboxTarget)
	if !isHosted {
		return r.countRows(ctx)
	}
	database := target.Config().Outbox.Database
	name := fmt.Sprintln("outbox", database.Name, mask.URL(database.URL), target.Processes())
	return history.CountOnce(ctx, target.Service, name, func() (counts, error) { return r.countRows(ctx) })
}

func (r *Relay) countRows(ctx context.Context) (counts, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	counted := counts{Backlogs: map[string]backlog{}}
	err := r.db.Read(ctx, func(tx *sqldb.Tx) error {
		err := tx.Each(ctx, r.queries.backlog, nil, func(rows *sql.Rows) (bool, error) {
			var name string
			var b backlog
			err := rows.Scan(&name, &b.Rows, &b.Seconds)
			counted.Backlogs[name] = b
			return true, err
		})
		if err != nil {
			return err
		}
		return tx.Get(ctx, &counted.Rejected, "SELECT count(*) FROM "+rejectedTable)
	})
	counted.Backlogs = counted.byProcess(r.target.Processes())
	return counted, err
}
