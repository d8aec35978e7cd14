package tracking

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/addressbook"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// rosterLifetime is how long the workers of other configs are assumed to stay the same.
	rosterLifetime = 10 * time.Second
	// rosterTimeout is well within the time of the tracker's write, which waits for it.
	rosterTimeout = 500 * time.Millisecond
)

// book answers from the current config, and asks the fleet about the processes of other configs.
type book struct {
	service *host.Service
	// places has a knownPlace for each name, because a bulk action asks once for each job.
	places sync.Map

	mu     sync.Mutex
	readAt time.Time
	// worked has the processes that have had a worker. One stays a subscriber while its hosts restart.
	worked map[string]bool
}

// Locate implements addressbook.Book.
func (b *book) Locate(name string) addressbook.Place {
	process, err := b.service.Process(name)
	if err != nil {
		return addressbook.Place{}
	}
	cached, _ := b.places.Load(process.Name)
	known, _ := cached.(knownPlace)
	if known.process != process {
		known = knownPlace{process, b.placeOf(process)}
		b.places.Store(process.Name, known)
	}
	return known.place
}

// knownPlace is valid until a reload replaces its process.
type knownPlace struct {
	process *config.Process
	place   addressbook.Place
}

func (b *book) placeOf(process *config.Process) addressbook.Place {
	place := addressbook.Place{Address: b.service.Address(process).String()}
	if b.service.Broadcaster(process) != nil {
		place.Peers = b
	}
	return place
}

// Subscribers implements addressbook.Peers.
func (b *book) Subscribers(process string) []string { return b.service.Subscribers(process) }

// AreApart implements addressbook.Peers.
func (b *book) AreApart(first, second string, hasWorker bool) bool {
	cfg := b.service.Config()
	if cfg.Process(first) != nil && cfg.Process(second) != nil {
		if !slices.Contains(b.Subscribers(first), second) {
			return false
		}
		hasWorker = hasWorker || cfg.Process(first).Enabled
	}
	return hasWorker || b.hasWorker(first)
}

func (b *book) hasWorker(process string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.worked[process] || time.Since(b.readAt) < rosterLifetime {
		return b.worked[process]
	}
	ctx, cancel := context.WithTimeout(context.Background(), rosterTimeout)
	defer cancel()
	workers, _ := fleet.ReadWorkers(ctx, b.service)
	b.readAt = time.Now()
	for _, worker := range workers {
		b.worked[worker.Process] = true
	}
	return b.worked[process]
}

// viewFor returns the tracker of an engine or a publisher. Those keep their address while a reload changes the config.
func (b *book) viewFor(tracker *tracking.Tracker, process *config.Process) *tracking.Tracker {
	view := tracker.In("")
	addressbook.Set(view, pinnedBook{book: b, place: b.placeOf(process)})
	return view
}

// pinnedBook is asked about one process only.
type pinnedBook struct {
	*book
	place addressbook.Place
}

// Locate implements addressbook.Book.
func (b pinnedBook) Locate(string) addressbook.Place { return b.place }
