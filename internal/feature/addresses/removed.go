package addresses

import (
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes"
)

// maxRemoved bounds the removed processes that one search covers. The latest come first.
const maxRemoved = 100

// namesTopic has a report for each process that a host has run. A store cannot list the topics of their addresses.
var namesTopic = state.Topic{Kind: "processes", Name: "hosted"}

// rememberNames stores the names that the store lacks, or would soon forget.
func (b *Book) rememberNames(ctx context.Context, hosted []*config.Process) {
	store := b.openStore()
	stored, err := state.ReadReports[string](ctx, store, namesTopic)
	if err != nil { // The host tries again at its next check.
		return
	}
	isFresh := map[string]bool{}
	for _, name := range stored {
		isFresh[name.Value] = name.Age < renewAfter
	}
	for _, p := range hosted {
		if !isFresh[p.Name] {
			_ = store.WriteReport(ctx, namesTopic, p.Name, lifetime, p.Name)
		}
	}
}

// AllRemoved returns OfRemoved for the processes that hosts have run, that no live host runs, and that the config lacks.
func (b *Book) AllRemoved(ctx context.Context) (all []Previous, _ error) {
	store := b.openStore()
	if store == nil {
		return nil, nil
	}
	names, err := state.ReadReports[string](ctx, store, namesTopic)
	if isOutOfReach(err) {
		return nil, nil
	}
	names = slices.DeleteFunc(names, func(name state.Report[string]) bool { return b.Config().Process(name.Value) != nil })
	if err != nil || len(names) == 0 {
		return nil, err
	}
	workers, seesAll := b.Fleet.ReadWorkers(ctx)
	if !seesAll { // The processes may be those of another config.
		return nil, nil
	}
	names = slices.DeleteFunc(names, func(name state.Report[string]) bool {
		return slices.ContainsFunc(workers, func(w fleet.Worker) bool { return w.Process == name.Value })
	})
	smallsort.Stable(names, func(a, b state.Report[string]) int { return cmp.Compare(a.Age, b.Age) })
	for _, name := range names[:min(len(names), maxRemoved)] {
		found, err := b.OfRemoved(ctx, name.Value)
		if err != nil {
			return all, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// OfRemoved returns the addresses of a process that the config lacks, the oldest first. It leaves out those that
// another process has taken over, as after a rename.
func (b *Book) OfRemoved(ctx context.Context, name string) ([]Previous, error) {
	removed := &config.Process{Spec: processes.DefaultSpec()}
	removed.Name = name
	all, err := b.Previous(ctx, removed)
	all = slices.DeleteFunc(all, func(old Previous) bool {
		return slices.ContainsFunc(b.Config().Processes, func(p *config.Process) bool { return b.isAddressOf(p, old.entry) })
	})
	for i := range all {
		all[i].noteSharedSource()
	}
	return all, err
}

// noteSharedSource is for the address of a removed process, whose source a process of the config may read too.
func (p *Previous) noteSharedSource() {
	if p.Queue == nil {
		return
	}
	b := p.book
	broadcaster := b.Queues.Broadcaster(p.Queue)
	isShared := broadcaster != nil && slices.ContainsFunc(b.Config().Processes, func(other *config.Process) bool {
		return other.Transport == p.Queue.Transport && broadcaster.ShareSource(b.Binding(p.Queue), b.Binding(other))
	})
	locator, canLocate := broadcaster.(address.Locator)
	if !isShared || !canLocate {
		return
	}
	p.GetsCopies = !p.Queue.Traits.BacklogPerProcess
	options, err := locator.OptionsAt(b.Binding(p.Queue), p.entry.Layout, true)
	if err == nil { // reach has read the same layout.
		p.Queue.Options = options
	}
}

// Process returns the name of the process that had the address.
func (p *Previous) Process() string { return p.process }
