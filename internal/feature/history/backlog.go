package history

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	sampleInterval = 10 * time.Second
	// sampleLifetime is the age of its latest sample at which a process counts as having no host.
	sampleLifetime = 3 * sampleInterval
	// emptyRecountInterval applies to an empty queue. Features cannot change its counts, but they
	// learn from them that cancelled messages are gone.
	emptyRecountInterval = time.Minute
	inspectTimeout       = 5 * time.Second
)

// Backlog holds the highest counts that were sampled during a step. A nil number is unknown.
type Backlog struct {
	Ready       *int64 `json:"ready" doc:"Highest sample of the step. Null without a sample, or with a type filter."`
	Running     *int64 `json:"in_flight" doc:"Jobs that workers hold, as in /stats."`
	Delayed     *int64 `json:"delayed" doc:"Includes retrying jobs."`
	DeadLetters *int64 `json:"dead_letters" doc:"Stored dead letters."`
}

// counts lists the fields by their stored positions.
func (b *Backlog) counts() []**int64 {
	return []**int64{&b.Ready, &b.Running, &b.Delayed, &b.DeadLetters}
}

func (b *Backlog) encode() string {
	var text []byte
	for i, n := range b.counts() {
		if *n != nil {
			text = appendPair(text, i, float64(**n))
		}
	}
	return string(text)
}

// addEncoded adds the backlog of another process.
func (b *Backlog) addEncoded(text string) {
	counts := b.counts()
	eachPair(text, len(counts), func(position int, n float64) {
		if *counts[position] == nil {
			*counts[position] = new(int64)
		}
		**counts[position] += int64(n)
	})
}

// sampleBacklogs takes this host's share of the samples until ctx ends.
func sampleBacklogs(ctx context.Context, s *host.Service) error {
	manager := s.Host().Manager()
	inspector := inspector{service: s}
	sampler := sampler{inspect: inspector.stats}
	for timer := time.NewTimer(flushInterval); ; {
		select {
		case <-timer.C:
			timer.Reset(sampleInterval)
		case <-ctx.Done():
			return nil
		}
		if store, _, err := openStore(s); err == nil {
			var names []string
			for _, status := range manager.Status() {
				names = append(names, status.Name)
			}
			sampler.sample(ctx, store, names)
		}
	}
}

// inspector is Service.Stats with fewer calls to the stores.
type inspector struct {
	service interface {
		BrokerStats(ctx context.Context, process string) (core.QueueStats, error)
		Recount(ctx context.Context, process string, stats *core.QueueStats) (retrying *int64)
	}
	// emptyAt maps a process to the time of its latest recount, if its queue was empty then.
	emptyAt sync.Map
}

func (i *inspector) stats(ctx context.Context, process string) (core.QueueStats, error) {
	stats, err := i.service.BrokerStats(ctx, process)
	if err != nil {
		return stats, err
	}
	last, wasEmpty := i.emptyAt.Load(process)
	switch {
	case isPositive(stats.Ready) || isPositive(stats.InFlight) || isPositive(stats.Delayed):
		i.emptyAt.Delete(process)
	case wasEmpty && time.Since(last.(time.Time)) < emptyRecountInterval:
		return stats, nil
	default:
		i.emptyAt.Store(process, time.Now())
	}
	i.service.Recount(ctx, process, &stats)
	return stats, nil
}

func isPositive(n *int64) bool { return n != nil && *n > 0 }

type sampler struct {
	inspect func(ctx context.Context, process string) (core.QueueStats, error)
	// failed has the processes whose inspection has just failed. This host skips their next sample, so that a host that can
	// reach the broker may take it.
	failed sync.Map
}

// sample records the backlog of the processes that no other host has just sampled. Errors leave
// a gap. Engines and the store log their own outages.
func (s *sampler) sample(ctx context.Context, store store, processes []string) {
	var names []string
	for _, name := range processes {
		_, failed := s.failed.LoadAndDelete(name)
		if !failed {
			names = append(names, name)
		}
	}
	claims, _ := store.claimSamples(ctx, names)
	var wg sync.WaitGroup
	defer wg.Wait()
	semaphore := make(chan struct{}, 4) // RabbitMQ and Kafka open a connection for each inspection
	for i, claimed := range claims {
		if !claimed {
			continue
		}
		semaphore <- struct{}{}
		wg.Go(func() {
			defer func() { <-semaphore }()
			limited, cancel := context.WithTimeout(ctx, inspectTimeout)
			defer cancel()
			stats, err := s.inspect(limited, names[i])
			if err != nil {
				s.failed.Store(names[i], true)
				return
			}
			backlog := Backlog{stats.Ready, stats.InFlight, stats.Delayed, stats.Dead}
			_ = store.addSample(ctx, names[i], backlog)
		})
	}
}
