package rest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/wiring"
)

const (
	sampleInterval = time.Second
	maxRateSpan    = 2 * time.Minute // an older sample is no basis for a current rate
)

type stats struct {
	At          time.Time    `json:"at"`
	Scope       string       `json:"scope" enum:"fleet,host" doc:"Whether rates and times cover all hosts or one."`
	ScopeReason string       `json:"scope_reason,omitempty" doc:"Why the scope is not fleet."`
	Processes   []queueStats `json:"processes" nullable:"false"`
}

type queueStats struct {
	observe.ProcessStats
	State string `json:"state,omitempty" doc:"Absent if the process does not run on this host."`
	Error string `json:"error,omitempty" doc:"Why the broker's numbers are missing."`
}

// sampler shares one answer per interval between all clients, so that the load on the
// stores does not grow with the number of open dashboards.
type sampler struct {
	mu       sync.Mutex
	observed []*config.Process
	observer *observe.Observer
	hosted   bool // whether the observer was made after the host
	last     stats
	status   statusCache
	// isOutdated is set by an action of an operator.
	isOutdated atomic.Bool
}

func addStats(a *API) {
	addStatus(a)
	handle(a, operation("GET /stats", "get-stats", "Get queue depths and rates"),
		func(ctx context.Context, _ *none) (stats, error) { return a.monitor.sample(ctx), nil })
	handleStream[stats](a, operation("GET /stats/stream", "stream-stats", "Receive statistics every second"), a.monitor.streamStats)
}

// monitor serves the statistics and the status from shared samples.
type monitor struct {
	service  *wiring.Service
	confiner *confiner
	hosted   *Hosted
	sampler  sampler
}

func (m *monitor) streamStats(ctx context.Context, _ *none, out *eventWriter) error {
	for out.comment() {
		sample := m.sample(ctx)
		m.confiner.narrowOutput(ctx, &sample)
		if !out.send("", "stats", sample) {
			break
		}
		wait.Sleep(ctx, time.Until(sample.At.Add(sampleInterval))) // Once ctx has ended, comment reports false.
	}
	return nil
}

func (m *monitor) sample(ctx context.Context) stats {
	s := &m.sampler
	s.mu.Lock()
	defer s.mu.Unlock()
	age := time.Since(s.last.At)
	isOutdated := s.isOutdated.Swap(false)
	if age < sampleInterval && !isOutdated {
		return s.last
	}
	states := map[string]string{}
	for _, status := range m.hosted.Status() {
		states[status.Name] = string(status.State)
	}
	shown := slices.DeleteFunc(slices.Clone(m.service.Config().Processes), func(p *config.Process) bool {
		return !p.Enabled && states[p.Name] == ""
	})
	if hosted := len(states) > 0; age > maxRateSpan || hosted != s.hosted || !slices.Equal(shown, s.observed) {
		s.observer = observe.NewObserver(m.service.ForObserve(), m.service.Queues.Samples(), shown)
		s.observed = shown
		s.hosted = hosted
	}
	sample := stats{Scope: history.ScopeFleet, Processes: []queueStats{}}
	for _, numbers := range s.observer.Sample(ctx) {
		sample.Processes = append(sample.Processes, newQueueStats(numbers, states[numbers.Process]))
	}
	if err := s.observer.FleetErr(); err != nil {
		sample.Scope = history.ScopeHost
		sample.ScopeReason = mask.URL(err.Error())
	}
	sample.At = time.Now()
	if ctx.Err() == nil { // a client that left must not spoil the sample of others
		s.last = sample
	}
	return sample
}

// expireSamples lets operators see the effect of their action at once. One that fails may have had some.
func (m *monitor) expireSamples() {
	if m.service != nil {
		m.service.Queues.Samples().Expire()
		m.sampler.isOutdated.Store(true)
	}
}

func newQueueStats(numbers observe.ProcessStats, state string) queueStats {
	s := queueStats{ProcessStats: numbers, State: state}
	if s.FailureRate == nil {
		// Without a host's counters, the rate is only a lower bound.
		s.Rate = nil
	}
	if numbers.Err != nil {
		s.Error = mask.URL(numbers.Err.Error())
	}
	return s
}
