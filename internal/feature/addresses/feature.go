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
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

const (
	// checkInterval is the time between a host's checks of the stored addresses.
	checkInterval = time.Minute
	// writeTimeout bounds the time for which a producer's exit waits for the store.
	writeTimeout = time.Second
)

// book is the feature's Attachment.Value.
type book struct {
	service *host.Service
	// published is the set of each *config.Process for which a publisher has opened.
	published sync.Map
	// guards has a *fanOutGuard for each *config.Process.
	guards sync.Map
	writes sync.WaitGroup
	// locks has a channel of capacity 1 for each process.
	locks sync.Map
}

// Feature is on wherever there is a state store.
func Feature(s *host.Service) (host.Attachment, error) {
	b := &book{service: s}
	a := host.FollowConfig(s, "addresses", func(cfg *config.Config) time.Time { return cfg.Snapshot().LoadedAt }, b.run)
	a.Value = b
	a.Changes = answerChange
	a.Extend = b.extend
	a.Diagnose = b.diagnose
	a.Refuse = checkFanOut
	a.Close = func(context.Context) error {
		b.writes.Wait()
		return nil
	}
	return a, nil
}

func (b *book) extend(p *config.Process) core.Extension {
	subscriber := func() core.Subscriber { return subscriberOf(b.service, p) }
	return core.Extension{Subscriber: subscriber, Publish: func(next core.PublishFunc) core.PublishFunc {
		_, isKnown := b.published.LoadOrStore(p, true)
		if !isKnown && isLasting(b.service, p) {
			b.noteProducer(p)
		}
		if len(b.service.Config().Processes) < 2 && !p.Traits.BacklogPerProcess {
			return next
		}
		guard, _ := b.guards.LoadOrStore(p, &fanOutGuard{service: b.service, process: p, turn: make(chan struct{}, 1)})
		return guard.(*fanOutGuard).intercept(next)
	}}
}

func (b *book) diagnose(ctx context.Context, c *host.Checkup) {
	diagnoseFanOut(ctx, b.service, c)
	diagnoseRename(ctx, b.service, c)
}

// noteProducer follows the opening of the first publisher of a process.
func (b *book) noteProducer(p *config.Process) {
	if b.isUndeclared(p) && config.IsNameFromInit(p.Name) { // A short program may exit before a goroutine has warned.
		b.warnIfProcessName(p)
	}
	if b.service.Config().Tracking != nil { // Other producers may have no use for a store.
		b.writes.Go(func() { b.rememberProducer(p) })
	}
}

func (b *book) rememberProducer(p *config.Process) {
	if b.isUndeclared(p) && !config.IsNameFromInit(p.Name) {
		b.warnIfProcessName(p)
	}
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	// After an error, the records of the jobs still have the address, so they are not taken for lost.
	_ = b.remember(ctx, p.Name, entryOf(b.service, p))
}

// remember takes turns, because a host's own publisher would otherwise overwrite the entry that the host has just stored.
func (b *book) remember(ctx context.Context, process string, e entry) error {
	stored, _ := b.locks.LoadOrStore(process, make(chan struct{}, 1))
	lock := stored.(chan struct{})
	select {
	case lock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-lock }()
	return remember(ctx, b.service, process, e)
}

// isLasting is false for an embedded broker, which ends with its host.
func isLasting(s *host.Service, p *config.Process) bool {
	endpoint, _ := host.FindEndpoint(s.Config(), p.Transport)
	return !s.Embedded() && !transport.IsEmbedded(endpoint.URL)
}

// run repeats its work, because the store can be down or lose its data.
func (b *book) run(ctx context.Context, _ time.Time) error {
	if openStore(b.service) == nil {
		return nil
	}
	b.rememberHosted(ctx)
	// Other programs' producers declare no subscriber.
	undeclared := b.hosted()
	declare := func() {
		limited, cancel := context.WithTimeout(ctx, checkInterval)
		defer cancel()
		undeclared = slices.DeleteFunc(undeclared, func(p *config.Process) bool { return declareSubscribers(limited, b.service, p) == nil })
	}
	declare()
	b.service.Poll(ctx, checkInterval, nil, func() time.Duration {
		declare()
		for _, p := range b.hosted() {
			b.markPrevious(ctx, p)
		}
		b.rememberHosted(ctx)
		return checkInterval
	})
	return nil
}

func (b *book) rememberHosted(ctx context.Context) {
	hosted := b.hosted()
	for _, p := range hosted {
		e := entryOf(b.service, p)
		e.ByHost = true
		_ = b.remember(ctx, p.Name, e)
	}
	rememberNames(ctx, b.service, hosted)
}

func (b *book) hosted() (all []*config.Process) {
	for _, running := range b.service.Host().Manager().Status() {
		p := b.service.Config().Process(running.Name)
		if p != nil && isLasting(b.service, p) {
			all = append(all, p)
		}
	}
	return all
}

// markPrevious lets one host find out whether the previous addresses of a process are empty.
func (b *book) markPrevious(ctx context.Context, p *config.Process) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	all, _ := Of(ctx, b.service, p)
	all = slices.DeleteFunc(all, func(old Previous) bool { return old.Queue == nil || old.IsServed })
	if len(all) == 0 {
		return
	}
	turn := state.Claim{Key: state.Key("addresses", p.Name, "count"), Owner: state.NewOwner()}
	taken, err := openStore(b.service).Acquire(ctx, checkInterval, turn)
	if err != nil || !taken[0].Acquired {
		return
	}
	for _, old := range all {
		_, _ = old.CountAndMark(ctx) // The status check reports a broker that does not answer.
	}
}

// PreviousQueues serves host.Service.Queues.
func (b *book) PreviousQueues(ctx context.Context, p *config.Process) (queues []*config.Process, err error) {
	all, err := Of(ctx, b.service, p)
	for _, old := range all {
		if old.Queue != nil {
			queues = append(queues, old.Queue)
		}
		err = errors.Join(err, old.Unreachable)
	}
	return queues, err
}

// WasNeverUsed reports whether the store shows that a process has had no address.
func (b *book) WasNeverUsed(ctx context.Context, process string) bool {
	store := openStore(b.service)
	if store == nil {
		return false
	}
	stored, err := state.ReadReports[entry](ctx, store, topicOf(process))
	return err == nil && len(stored) == 0
}
