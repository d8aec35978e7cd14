// Package addresses remembers in the state store where each process has had its queue, so that its jobs are still
// found after the config has changed.
//
// Hosts and tracked producers store the addresses that they use. No address is the official one: during a rolling
// deploy, each program takes all but its own for previous ones.
package addresses

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

const (
	// checkInterval is the time between a host's checks of the stored addresses.
	checkInterval = time.Minute
	// writeTimeout bounds the time for which a producer's exit waits for the store.
	writeTimeout = time.Second
)

// Book is the feature's Attachment.Value.
type Book struct {
	Deps
	// published is the set of each *config.Process for which a publisher has opened.
	published sync.Map
	// guards has a *fanOutGuard for each *config.Process.
	guards sync.Map
	writes sync.WaitGroup
	// locks has a channel of capacity 1 for each process.
	locks sync.Map
}

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		CurrentDriver(name string) (core.Driver, error)
		KindOf(name string) transport.Transport
	}
	Stores interface {
		HostsState(feature string) (*state.Store, error)
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
	}
	Publishers interface {
		Port(ctx context.Context, process string) (core.PublishPort, error)
	}
	Queues interface {
		Address(*config.Process) address.Address
		AddressID(*config.Process) string
		Broadcaster(*config.Process) brokerops.Broadcaster
		CountDead(context.Context, *config.Process, *int64) (*int64, error)
		InspectQueue(context.Context, *config.Process) (core.QueueStats, error)
		Locate(*config.Process) address.Location
		Subscribers(name string) []string
	}
	Runner interface{ Host() *host.Host }
	Fleet  interface {
		ReadWorkers(context.Context) (workers []fleet.Worker, seesAll bool)
	}
}

// New returns the book of a program.
func New(deps Deps) *Book { return &Book{Deps: deps} }

// Attachment is on wherever there is a state store.
func (b *Book) Attachment() host.Attachment {
	a := host.FollowConfig(b.Settings, "addresses", func(cfg *config.Config) time.Time { return cfg.Snapshot().LoadedAt }, b.run)
	a.PreviousQueues = b.PreviousQueues
	a.Extend = b.extend
	a.Diagnose = b.diagnose
	a.Finish = func(context.Context) error {
		b.writes.Wait()
		return nil
	}
	return a
}

func (b *Book) extend(p *config.Process) core.Extension {
	subscriber := func() core.Subscriber { return b.subscriberOf(p) }
	return core.Extension{Subscriber: subscriber, Publish: func(next core.PublishFunc) core.PublishFunc {
		_, isKnown := b.published.LoadOrStore(p, true)
		if !isKnown && b.isLasting(p) {
			b.noteProducer(p)
		}
		if len(b.Config().Processes) < 2 && !p.Traits.BacklogPerProcess {
			return next
		}
		guard, _ := b.guards.LoadOrStore(p, &fanOutGuard{book: b, process: p, turn: make(chan struct{}, 1)})
		return guard.(*fanOutGuard).intercept(next)
	}}
}

func (b *Book) diagnose(ctx context.Context, c *host.Checkup) {
	b.diagnoseFanOut(ctx, c)
	b.diagnoseRename(ctx, c)
}

// noteProducer follows the opening of the first publisher of a process.
func (b *Book) noteProducer(p *config.Process) {
	if b.isUndeclared(p) && config.IsNameFromInit(p.Name) { // A short program may exit before a goroutine has warned.
		b.warnIfProcessName(p)
	}
	if b.Config().Tracking != nil { // Other producers may have no use for a store.
		b.writes.Go(func() { b.rememberProducer(p) })
	}
}

func (b *Book) rememberProducer(p *config.Process) {
	if b.isUndeclared(p) && !config.IsNameFromInit(p.Name) {
		b.warnIfProcessName(p)
	}
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	// After an error, the records of the jobs still have the address, so they are not taken for lost.
	_ = b.remember(ctx, p.Name, b.entryOf(p))
}

// remember takes turns, because a host's own publisher would otherwise overwrite the entry that the host has just stored.
func (b *Book) remember(ctx context.Context, process string, e entry) error {
	stored, _ := b.locks.LoadOrStore(process, make(chan struct{}, 1))
	lock := stored.(chan struct{})
	select {
	case lock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-lock }()
	return b.rememberLocked(ctx, process, e)
}

// isLasting is false for an embedded broker, which ends with its host.
func (b *Book) isLasting(p *config.Process) bool {
	endpoint, _ := host.FindEndpoint(b.Config(), p.Transport)
	return !b.Embedded() && !brokerops.IsEmbedded(endpoint.URL)
}

// run repeats its work, because the store can be down or lose its data.
func (b *Book) run(ctx context.Context, _ time.Time) error {
	if b.openStore() == nil {
		return nil
	}
	b.rememberHosted(ctx)
	// Other programs' producers declare no subscriber.
	undeclared := b.hosted()
	declare := func() {
		limited, cancel := context.WithTimeout(ctx, checkInterval)
		defer cancel()
		undeclared = slices.DeleteFunc(undeclared, func(p *config.Process) bool { return b.declareSubscribers(limited, p) == nil })
	}
	declare()
	b.Stores.Poll(ctx, checkInterval, nil, func() time.Duration {
		declare()
		for _, p := range b.hosted() {
			b.markPrevious(ctx, p)
		}
		b.rememberHosted(ctx)
		return checkInterval
	})
	return nil
}

func (b *Book) rememberHosted(ctx context.Context) {
	hosted := b.hosted()
	for _, p := range hosted {
		e := b.entryOf(p)
		e.ByHost = true
		_ = b.remember(ctx, p.Name, e)
	}
	b.rememberNames(ctx, hosted)
}

func (b *Book) hosted() (all []*config.Process) {
	for _, running := range b.Runner.Host().Manager().Status() {
		p := b.Config().Process(running.Name)
		if p != nil && b.isLasting(p) {
			all = append(all, p)
		}
	}
	return all
}

// markPrevious lets one host find out whether the previous addresses of a process are empty.
func (b *Book) markPrevious(ctx context.Context, p *config.Process) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	all, _ := b.Previous(ctx, p)
	all = slices.DeleteFunc(all, func(old Previous) bool { return old.Queue == nil || old.IsServed })
	if len(all) == 0 {
		return
	}
	turn := state.Claim{Key: state.Key("addresses", p.Name, "count"), Owner: state.NewOwner()}
	taken, err := b.openStore().Acquire(ctx, checkInterval, turn)
	if err != nil || !taken[0].Acquired {
		return
	}
	for _, old := range all {
		_, _ = old.CountAndMark(ctx) // The status check reports a broker that does not answer.
	}
}

// PreviousQueues serves host.Queues.WithPrevious.
func (b *Book) PreviousQueues(ctx context.Context, p *config.Process) (queues []*config.Process, err error) {
	all, err := b.Previous(ctx, p)
	for _, old := range all {
		if old.Queue != nil {
			queues = append(queues, old.Queue)
		}
		err = errors.Join(err, old.Unreachable)
	}
	return queues, err
}

// WasNeverUsed reports whether the store shows that a process has had no address.
func (b *Book) WasNeverUsed(ctx context.Context, process string) bool {
	store := b.openStore()
	if store == nil {
		return false
	}
	stored, err := state.ReadReports[entry](ctx, store, topicOf(process))
	return err == nil && len(stored) == 0
}
