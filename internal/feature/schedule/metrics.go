package schedule

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

const (
	metricsMaxAge  = 5 * time.Second
	metricsTimeout = time.Second
)

// metrics reads the store when it is scraped, so a host that nobody scrapes makes no calls.
type metrics struct {
	feature *Feature

	mu     sync.Mutex
	readAt time.Time
	counts map[schedule.State]int // nil if they are unknown
}

func (m *metrics) read() (all []host.Metric) {
	if m.feature.StateConfig().State == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.readAt) >= metricsMaxAge {
		m.counts = m.count()
		m.readAt = time.Now()
	}
	unhealthy := host.Metric{Name: "consumer_schedules_unhealthy", Help: "Schedules that are overdue or failing, on all hosts."}
	for state, n := range m.counts {
		all = append(all, unhealthy.With("state", string(state)).Is(float64(n)))
	}
	return all
}

func (m *metrics) count() map[schedule.State]int {
	ctx, cancel := context.WithTimeout(context.Background(), metricsTimeout)
	defer cancel()
	unhealthy, _, err := m.feature.Unhealthy(ctx)
	if err != nil {
		return nil
	}
	counts := map[schedule.State]int{schedule.StateOverdue: 0, schedule.StateFailing: 0}
	for _, status := range unhealthy {
		counts[status.State]++
	}
	return counts
}
