package history

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	sampleInterval = 10 * time.Second
	// sampleLifetime is the age of its latest sample at which a process counts as having no host.
	sampleLifetime = 3 * sampleInterval
	// emptyRecountInterval applies to an empty queue. Features cannot change its counts, but they
	// learn from them that cancelled messages are gone.
	emptyRecountInterval = time.Minute
	// turnTime is how long readers allow for the counts of a turn.
	turnTime = sampleInterval / 5
)

// sampler counts queues for the history, metrics, dashboards and status checks. The hosts of a process take turns, and
// pass each sample to the others through the fleet store.
type sampler struct {
	feature *Feature
	// isScraped means that metrics need samples, even if the store cannot say whose turn it is.
	isScraped atomic.Bool
	// scrapeMu lets only the first call of a scrape look at all queues. It is taken before mu.
	scrapeMu sync.Mutex

	// A refresh serves several readers, so it has this context and not that of the first one.
	lifetime wait.Scope

	mu        sync.Mutex
	queues    map[string]*queue // The key is queue.id.
	expiredAt time.Time
}

// queue is a process at one address. Hosts that differ in the address share no sample.
type queue struct {
	id      string
	process string
	// isShared is false if only the host that holds a job can count it, so that no other host's sample will do.
	isShared bool

	// sampler.mu guards the other fields.
	latest      host.QueueSample
	keyless     host.QueueSample // It is the newest shared sample that lacks its keys.
	sharedAt    time.Time        // It is the time of the newest sample that was found in the store.
	recountedAt time.Time
	// skipsTurn follows a failed turn, so that a host that can reach the broker may take the next one.
	skipsTurn bool
	// refreshed is closed when a refresh ends. It is nil between them.
	refreshed chan struct{}
}

// close does not wait for a refresh, which a silent broker could hold up.
func (s *sampler) close(context.Context) error {
	s.lifetime.Renew()
	return nil
}

func (s *sampler) queuesOf(processes ...string) []*queue {
	return slicex.Map(processes, s.queueOf)
}

func (s *sampler) queueOf(name string) *queue {
	process, err := s.feature.Process(name)
	if err != nil {
		return &queue{id: name, process: name} // Its count reports the error.
	}
	id := name + "@" + s.feature.Queues.AddressID(process)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues[id] == nil {
		isShared := !process.Traits.LateCounts && !process.Traits.ReadyIncludesInFlight
		s.queues[id] = &queue{id: id, process: name, isShared: isShared}
	}
	return s.queues[id]
}

// exported returns the processes that this program has metrics for: those that it runs, or without a host the enabled ones.
func (s *sampler) exported() (names []string) {
	if h := s.feature.Runner.Host(); h != nil {
		for _, status := range h.Manager().Status() {
			names = append(names, status.Name)
		}
		return names
	}
	for _, process := range s.feature.Config().Processes {
		if process.Enabled {
			names = append(names, process.Name)
		}
	}
	return names
}

// run takes this host's turns until ctx ends.
func (s *sampler) run(ctx context.Context) error {
	s.feature.Stores.Poll(ctx, time.Second, nil, func() time.Duration {
		next := time.Now().Add(sampleInterval)
		s.takeTurn(ctx)
		return time.Until(next)
	})
	return nil
}

// takeTurn samples the queues that no other host has just claimed. Errors leave a gap in the history.
// Engines and the store log their own outages.
func (s *sampler) takeTurn(ctx context.Context) {
	queues := s.queuesOf(s.exported()...)
	var claimed []*queue
	store, _, err := s.feature.openStore()
	if err == nil {
		claimed, err = s.claim(ctx, store, queues)
	}
	if err != nil {
		if s.isScraped.Load() {
			s.countAll(ctx, slices.DeleteFunc(queues, func(q *queue) bool { return !q.isShared }), func(*queue) {})
		}
		return
	}
	s.countInTurn(ctx, claimed)
	_ = store.addSamples(ctx, s.endTurn(claimed))
}

func (s *sampler) claim(ctx context.Context, store store, queues []*queue) (claimed []*queue, _ error) {
	var wanted []*queue
	var ids, processes []string
	s.mu.Lock()
	for _, q := range queues {
		if !q.skipsTurn {
			wanted = append(wanted, q)
			ids = append(ids, q.id)
			processes = append(processes, q.process)
		}
		q.skipsTurn = false
	}
	s.mu.Unlock()
	// The claim of a bare name shows that the process has a host. It decides nothing.
	granted, err := store.claimSamples(ctx, slices.Concat(ids, processes))
	if err != nil {
		return nil, err
	}
	for i, q := range wanted {
		if granted[i] {
			claimed = append(claimed, q)
		}
	}
	return claimed, nil
}

// endTurn returns the backlogs by process.
func (s *sampler) endTurn(queues []*queue) map[string]Backlog {
	s.mu.Lock()
	defer s.mu.Unlock()
	backlogs := map[string]Backlog{}
	for _, q := range queues {
		q.skipsTurn = q.latest.Err != nil
		if !q.skipsTurn {
			stats := q.latest.Stats
			backlogs[q.process] = Backlog{stats.Ready, stats.InFlight, stats.Delayed, stats.Dead}
		}
	}
	return backlogs
}

// countAll calls counted as soon as a queue has its sample.
func (s *sampler) countAll(ctx context.Context, queues []*queue, counted func(*queue)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx = pgsql.GatherReads(ctx)
	wait.Each(queues, func(_ int, q *queue) {
		s.count(ctx, q)
		counted(q)
	})
}

// countInTurn takes only a few unshared queues at once, because RabbitMQ and Kafka open a connection for each.
func (s *sampler) countInTurn(ctx context.Context, queues []*queue) {
	const maxConnections = 4
	var shared, unshared []*queue
	for _, q := range queues {
		if q.isShared {
			shared = append(shared, q)
		} else {
			unshared = append(unshared, q)
		}
	}
	s.countAll(ctx, shared, func(*queue) {})
	s.share(ctx, shared)
	for some := range slices.Chunk(unshared, maxConnections) {
		s.countAll(ctx, some, func(*queue) {})
	}
}

// count is Queues.TakeSample with fewer calls to the stores. It keeps the result.
func (s *sampler) count(ctx context.Context, q *queue) {
	ctx, cancel := context.WithTimeout(ctx, host.SampleTimeout)
	defer cancel()
	s.mu.Lock()
	previous, recountedAt := q.latest, q.recountedAt
	s.mu.Unlock()

	next := host.QueueSample{At: time.Now()}
	next.Stats, next.Err = s.feature.Queues.BrokerStats(ctx, q.process)
	hasRecountFailed := previous.Retrying == nil && s.feature.StartupConfig().Tracking != nil
	isRecountDue := hasRecountFailed || time.Since(recountedAt) >= emptyRecountInterval
	switch {
	case next.Err != nil:
		// Readers would find a timeout too old if it were dated from its start.
		next.At = time.Now()
	case isEmpty(next) && isEmpty(previous) && !isRecountDue:
		next.Retrying = previous.Retrying
		next.Stats.Waiting = previous.Stats.Waiting
	default:
		recountedAt = next.At
		next.Retrying = s.feature.Queues.Recount(ctx, q.process, &next.Stats)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if !next.At.Before(q.latest.At) {
		q.latest = next
		q.recountedAt = recountedAt
	}
}

func isEmpty(sample host.QueueSample) bool {
	stats := sample.Stats
	holdsBack := stats.Waiting != nil && stats.Waiting.Jobs > 0
	return sample.Err == nil && !holdsBack && sumOf(stats.Ready, stats.InFlight, stats.Delayed, sample.Retrying) == 0
}

func sumOf(counts ...*int64) (sum int64) {
	for _, n := range counts {
		if n != nil {
			sum += *n
		}
	}
	return sum
}
