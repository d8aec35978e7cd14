// Package idle fetches for the group members of a driver that currently get no records. One waiting
// request per broker replaces a connection and four requests a second for each of them.
//
// It handles no errors. Anything but an empty response ends the watch of the members concerned,
// and they fetch by themselves again.
package idle

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Fetcher waits for records on behalf of many members. It is safe for concurrent use.
type Fetcher struct {
	client *kgo.Client
	ctx    context.Context
	cancel context.CancelFunc
	loops  sync.WaitGroup

	mu      sync.Mutex
	leaders map[int32]*leader
}

// Open returns a fetcher that connects at the first Watch.
func Open(config *cluster.Config) (*Fetcher, error) {
	client, err := config.SharedClient("idle")
	if err != nil {
		return nil, err
	}
	f := &Fetcher{client: client, leaders: map[int32]*leader{}}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f, nil
}

// Close closes the connections. All watches must be stopped.
func (f *Fetcher) Close() {
	f.cancel()
	f.loops.Wait()
	f.client.Close()
}

// Watch is one member's wait for records.
type Watch struct {
	fetcher        *Fetcher
	covered, ended func()

	// Guarded by fetcher.mu.
	positions []cluster.Position // nil once it has ended
	uncovered int                // positions that no response has covered yet
	results   []Result
}

// Result is a broker's records or error for a position.
type Result struct {
	cluster.Position
	Fetched *kmsg.FetchResponseTopicPartition
}

// Watch waits for records at the given positions. It calls covered once brokers have answered for
// all of them, and ended if there is a result or the watch has failed. Both must return at once.
//
// A request has one position per partition. If another member waits at a different one, neither
// function is called.
func (f *Fetcher) Watch(positions []cluster.Position, covered, ended func()) *Watch {
	w := &Watch{fetcher: f, covered: covered, ended: ended}
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.ContainsFunc(positions, f.conflictsLocked) {
		return w
	}
	w.positions = positions
	w.uncovered = len(positions)
	for _, at := range positions {
		l := f.leaderLocked(at.Leader)
		if l.wanted[keyOf(at)] == nil {
			l.wanted[keyOf(at)] = &wanted{Position: at}
		}
		entry := l.wanted[keyOf(at)]
		entry.watches = append(entry.watches, w)
		l.added = append(l.added, w)
		l.changed = true
		notify.Wake(l.wake)
	}
	return w
}

func (f *Fetcher) conflictsLocked(at cluster.Position) bool {
	entry := f.leaderLocked(at.Leader).wanted[keyOf(at)]
	return entry != nil && entry.Position != at
}

func (f *Fetcher) leaderLocked(id int32) *leader {
	if f.leaders[id] == nil {
		l := &leader{fetcher: f, broker: f.client.Broker(int(id)), wake: make(chan struct{}, 1), wanted: map[key]*wanted{}}
		f.leaders[id] = l
		f.loops.Go(l.run)
	}
	return f.leaders[id]
}

// Stop ends the watch and returns its results. No function of the watch is called afterwards.
func (w *Watch) Stop() []Result {
	w.fetcher.mu.Lock()
	defer w.fetcher.mu.Unlock()
	w.removeLocked()
	return w.results
}

func (w *Watch) removeLocked() {
	for _, at := range w.positions {
		l := w.fetcher.leaders[at.Leader]
		entry := l.wanted[keyOf(at)]
		entry.watches = slices.DeleteFunc(entry.watches, func(other *Watch) bool { return other == w })
		if len(entry.watches) == 0 {
			delete(l.wanted, keyOf(at))
			l.changed = true
		}
	}
	w.positions = nil
}

func (w *Watch) endLocked() {
	if w.positions != nil {
		w.removeLocked()
		w.ended()
	}
}

// coverLocked notes that a response has covered one more position.
func (w *Watch) coverLocked() {
	w.uncovered--
	if w.uncovered == 0 && w.positions != nil {
		w.covered()
	}
}
