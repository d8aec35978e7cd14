package tracking

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

const (
	// rosterLifetime is how long the workers of other configs are assumed to stay the same.
	rosterLifetime = 10 * time.Second
	// rosterTimeout is well within the time of the tracker's write, which waits for it.
	rosterTimeout = 500 * time.Millisecond
)

// trackerHost implements jobrecord.Host. It answers from the current config, and asks the fleet about the processes of other configs.
type trackerHost struct {
	feature *Feature
	// places has a knownPlace for each name, because a bulk action asks once for each job.
	places sync.Map

	mu     sync.Mutex
	readAt time.Time
	// worked has the processes that have had a worker. One stays a subscriber while its hosts restart.
	worked map[string]bool
}

// Locate implements jobrecord.Host.
func (h *trackerHost) Locate(name string) jobrecord.Place {
	process, err := h.feature.Process(name)
	if err != nil {
		return jobrecord.Place{}
	}
	cached, _ := h.places.Load(process.Name)
	known, _ := cached.(knownPlace)
	if known.process != process {
		known = knownPlace{process, h.placeOf(process)}
		h.places.Store(process.Name, known)
	}
	return known.place
}

// knownPlace is valid until a reload replaces its process.
type knownPlace struct {
	process *config.Process
	place   jobrecord.Place
}

func (h *trackerHost) placeOf(process *config.Process) jobrecord.Place {
	place := jobrecord.Place{Address: h.feature.Queues.Address(process).String()}
	if h.feature.Queues.Broadcaster(process) != nil {
		place.Peers = h
	}
	return place
}

// Subscribers implements jobrecord.Peers.
func (h *trackerHost) Subscribers(process string) []string {
	return h.feature.Queues.Subscribers(process)
}

// AreApart implements jobrecord.Peers.
func (h *trackerHost) AreApart(first, second string, hasWorker bool) bool {
	cfg := h.feature.Config()
	if cfg.Process(first) != nil && cfg.Process(second) != nil {
		if !slices.Contains(h.Subscribers(first), second) {
			return false
		}
		hasWorker = hasWorker || cfg.Process(first).Enabled
	}
	return hasWorker || h.hasWorker(first)
}

func (h *trackerHost) hasWorker(process string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.worked[process] || time.Since(h.readAt) < rosterLifetime {
		return h.worked[process]
	}
	ctx, cancel := context.WithTimeout(context.Background(), rosterTimeout)
	defer cancel()
	workers, _ := h.feature.Fleet.ReadWorkers(ctx)
	h.readAt = time.Now()
	for _, worker := range workers {
		h.worked[worker.Process] = true
	}
	return h.worked[process]
}
