package host

import (
	"context"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/deadops"
)

// subscriberCache has the results of Queues.Subscribers for one config.
type subscriberCache struct {
	mu        sync.Mutex
	config    *config.Config
	byProcess map[string][]string
}

// Broadcaster returns nil unless the broker of a process can give one message to several queues or groups.
func (q *Queues) Broadcaster(process *config.Process) brokerops.Broadcaster {
	driver, _ := q.connections.CurrentDriver(process.Transport) // The driver's users report the error.
	broadcaster, _ := driver.(brokerops.Broadcaster)
	return broadcaster
}

// Subscribers names the processes of the config that can get their own copy of a message that reaches the
// given one. Those that share its queue are not among them. Do not modify the result.
func (q *Queues) Subscribers(name string) []string {
	cfg, cache := q.Config(), &q.subscribers
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.config != cfg {
		cache.config = cfg
		cache.byProcess = map[string][]string{}
	}
	names, isKnown := cache.byProcess[name]
	if process := cfg.Process(name); process != nil && !isKnown {
		names = q.findSubscribers(cfg, process)
		cache.byProcess[process.Name] = names
	}
	return names
}

func (q *Queues) findSubscribers(cfg *config.Config, process *config.Process) (names []string) {
	broadcaster := q.Broadcaster(process)
	if broadcaster == nil {
		return nil
	}
	own, server := q.Address(process), q.Locate(process).Server
	for _, other := range cfg.Processes {
		// Two transports may lead to one server, with a user for each subscriber.
		isApart := other.Family == process.Family && q.Locate(other).Server == server && !own.SameQueue(q.Address(other))
		if isApart && broadcaster.ShareSource(q.Binding(process), q.Binding(other)) {
			names = append(names, other.Name)
		}
	}
	return names
}

// ForwardAlone is Forward for jobs that are no events, so that the other Subscribers must not get them.
func (p *Publishers) ForwardAlone(ctx context.Context, name string, jobs []core.Outgoing) []error {
	process, err := p.Process(name)
	if len(jobs) == 0 || err != nil || !p.queues.HasSharedEntry(process) {
		return p.Forward(ctx, name, jobs)
	}
	publisher, err := p.directPublisher(ctx, process)
	if err != nil {
		return slices.Repeat([]error{core.NotStored(err)}, len(jobs))
	}
	return publisher.PublishBatch(ctx, jobs)
}

func (p *Publishers) directPublisher(ctx context.Context, process *config.Process) (*core.Publisher, error) {
	entry, err := p.openPublisher(ctx, process.Name)
	if err != nil {
		return nil, err
	}
	if publisher := entry.direct.Load(); publisher != nil {
		return publisher, nil
	}
	publisher := p.PublisherThrough(process, DirectPort(entry.port), p.features.Extensions(process), p.features.emit)
	entry.direct.Store(publisher)
	return publisher, nil
}

// DirectPort returns a port whose jobs pass by the topic or exchange, and so reach no other subscriber.
func DirectPort(port core.PublishPort) core.PublishPort {
	if reviver, ok := port.(deadops.Reviver); ok {
		return directPort{port, reviver}
	}
	return port
}

type directPort struct {
	core.PublishPort
	deadops.Reviver
}

// Publish implements core.PublishPort.
func (p directPort) Publish(ctx context.Context, msgs []core.Message) []error {
	return p.PublishRevived(ctx, msgs)
}
