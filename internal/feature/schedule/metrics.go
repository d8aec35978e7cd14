package schedule

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes/schedule"
)

const (
	metricsMaxAge  = 5 * time.Second
	metricsTimeout = time.Second
)

var unhealthyDesc = prometheus.NewDesc("consumer_schedules_unhealthy", "Schedules that are overdue or failing, on all hosts.", []string{"state"}, nil)

// metrics reads the store when it is scraped, so a host that nobody scrapes makes no calls.
type metrics struct {
	service *host.Service

	mu     sync.Mutex
	readAt time.Time
	counts map[schedule.State]int // nil if they are unknown
}

func (m *metrics) collect(out chan<- prometheus.Metric) {
	if m.service.StateConfig().State == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.readAt) >= metricsMaxAge {
		m.counts = m.count()
		m.readAt = time.Now()
	}
	for state, n := range m.counts {
		out <- prometheus.MustNewConstMetric(unhealthyDesc, prometheus.GaugeValue, float64(n), string(state))
	}
}

func (m *metrics) count() map[schedule.State]int {
	ctx, cancel := context.WithTimeout(context.Background(), metricsTimeout)
	defer cancel()
	unhealthy, _, err := Unhealthy(ctx, m.service)
	if err != nil {
		return nil
	}
	counts := map[schedule.State]int{schedule.StateOverdue: 0, schedule.StateFailing: 0}
	for _, status := range unhealthy {
		counts[status.State]++
	}
	return counts
}
