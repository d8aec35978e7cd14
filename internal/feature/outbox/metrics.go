package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/sqldb"
)

const sampleInterval = 5 * time.Second

// Metrics holds the counters of one relay at a time, and its last sample.
type Metrics struct {
	errors atomic.Int64
	// sample is nil unless a relay runs, and points to nil while sampling fails.
	sample atomic.Pointer[[]host.Metric]

	mu        sync.Mutex
	published map[string]int // The keys are processes.
}

// NewMetrics returns metrics whose counters are zero.
func NewMetrics() *Metrics { return &Metrics{published: map[string]int{}} }

func (m *Metrics) addPublished(process string, rows int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.published[process] += rows
}

// Read returns nothing unless a relay runs.
func (m *Metrics) Read() []host.Metric {
	sample := m.sample.Load()
	if sample == nil {
		return nil
	}
	failures := host.Metric{Name: "consumer_outbox_errors_total", Help: "Database and broker errors of the outbox relay.", IsCounter: true}
	published := host.Metric{Name: "consumer_outbox_published_total", Help: "Outbox rows that this host published.", IsCounter: true}

	all := append([]host.Metric{failures.Is(float64(m.errors.Load()))}, *sample...)
	m.mu.Lock()
	defer m.mu.Unlock()
	for process, rows := range m.published {
		all = append(all, published.With("process", process).Is(float64(rows)))
	}
	return all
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

func (r *Relay) sample(ctx context.Context) ([]host.Metric, error) {
	counted, err := r.count(ctx)
	if err != nil {
		return nil, err
	}
	rows := host.Metric{Name: "consumer_outbox_backlog", Help: "Committed outbox rows that are not published yet."}
	oldest := host.Metric{Name: "consumer_outbox_oldest_seconds", Help: "Age of the oldest outbox row."}
	rejected := host.Metric{Name: "consumer_outbox_rejected", Help: "Invalid rows in consumer_outbox_rejected."}

	sample := []host.Metric{rejected.Is(counted.Rejected)}
	for name, b := range counted.Backlogs {
		sample = append(sample, rows.With("process", name).Is(b.Rows), oldest.With("process", name).Is(b.Seconds))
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
	return target.History.CountOnce(ctx, name, func() (counts, error) { return r.countRows(ctx) })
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
