package addresses

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes"
)

// Previous is an address of a process other than the one in this program's config.
type Previous struct {
	Address address.Address
	// Queue is the process as it was at that address. It is nil if the address is abandoned or cannot be reached.
	Queue *config.Process
	// Unreachable says why Queue is nil although jobs may wait there.
	Unreachable error
	// IsServed means that a live host consumes there, as during a rolling deploy.
	IsServed bool
	// SharesDeadLetters means that the process still keeps its dead letters where it did, or keeps none.
	SharesDeadLetters bool
	// GetsCopies means that the old queue had a binding of the new one, so both may have the same jobs.
	GetsCopies bool

	book    *Book
	process string
	entry   entry
	aliases []entry
}

// HasHadHost is false for an address that only producers have used.
func (p *Previous) HasHadHost() bool {
	return p.entry.ByHost || slices.ContainsFunc(p.aliases, func(e entry) bool { return e.ByHost })
}

// CopiesRemedy says what to do about Previous.GetsCopies.
const CopiesRemedy = "the old queue was bound like the new one: remove its bindings at the broker if it still has them, then move with --yes; " +
	"its backlog then runs, and the jobs that both queues have received run twice"

// Previous returns the previous addresses of a process, the oldest first.
func (b *Book) Previous(ctx context.Context, p *config.Process) (all []Previous, _ error) {
	if p.Transport == address.HiddenTransport {
		return nil, nil
	}
	stored, err := b.read(ctx, p.Name)
	if err != nil {
		return nil, fmt.Errorf("read the addresses of %s: %w", p.Name, err)
	}
	smallsort.Stable(stored, func(a, b state.Report[entry]) int { return cmp.Compare(b.Age, a.Age) })
	current := b.Queues.Address(p)
	readWorkers := sync.OnceValues(func() ([]fleet.Worker, bool) { return b.Fleet.ReadWorkers(ctx) })
	for _, found := range stored {
		e := found.Value
		name := b.findTransport(p, e)
		if name == p.Transport && e.Address.SameQueue(current) {
			continue
		}
		workers, _ := readWorkers()
		old := Previous{Address: e.Address, book: b, process: p.Name, entry: e}
		old.IsServed = slices.ContainsFunc(workers, e.isServedBy)
		// Another program may know this queue's transport and server by other names.
		mayBeCurrent := e.Address.SameQueue(current) && (old.IsServed || !e.ByHost || b.Config().Path == "")
		switch {
		case name != "" && e.Mark != abandoned:
			old.reach(p, name)
		case e.Mark == unmarked && !mayBeCurrent:
			old.Unreachable = fmt.Errorf("jobs of process %s may wait in %s, which the config lacks", p.Name, e.Address.Describe())
		}
		all = merge(all, old)
	}
	return all, nil
}

// merge adds an address to all. Several can lead to one queue, as those from before and after a change of its URL do.
// The newest settings of a host then apply.
func merge(all []Previous, newer Previous) []Previous {
	i := slices.IndexFunc(all, newer.leadsToQueueOf)
	if i < 0 {
		return append(all, newer)
	}
	kept, dropped := all[i], newer
	if newer.entry.ByHost {
		kept, dropped = dropped, kept
	}
	kept.IsServed = kept.IsServed || dropped.IsServed
	kept.aliases = append(kept.aliases, dropped.entry)
	kept.aliases = append(kept.aliases, dropped.aliases...)
	all[i] = kept
	return all
}

func (p *Previous) leadsToQueueOf(other Previous) bool {
	if p.Queue == nil || other.Queue == nil {
		return false
	}
	return p.Queue.Transport == other.Queue.Transport && p.Address.SameQueue(other.Address)
}

func (e entry) isServedBy(w fleet.Worker) bool {
	if w.AddressID == "" {
		return w.Transport == e.Address.Transport && w.Queue == e.Address.Queue
	}
	return w.AddressID == e.ID
}

// findTransport returns the name that the transport of an entry has in this config, or "". A transport keeps its jobs
// when its URL changes, unless another one now has the server on which the hosts were.
func (b *Book) findTransport(p *config.Process, e entry) string {
	names := []string{p.Transport, e.Address.Transport}
	for _, endpoint := range b.Config().Transports {
		names = append(names, endpoint.Name)
	}
	var byName, byServer string
	for _, name := range names {
		_, isConfigured := host.FindEndpoint(b.Config(), name)
		if !isConfigured || b.Connections.KindOf(name).Name != e.Address.Kind {
			continue
		}
		if name == e.Address.Transport {
			byName = name
		}
		probe := &config.Process{Spec: processes.Spec{Name: p.Name, Transport: name, Queue: p.Queue}}
		if byServer == "" && e.Server != "" && b.Queues.Locate(probe).Server == e.Server {
			byServer = name
		}
	}
	if e.ByHost || byServer == p.Transport {
		return cmp.Or(byServer, byName)
	}
	return cmp.Or(byName, byServer)
}

// reach sets Queue to a copy of the current process with the settings of the entry.
func (p *Previous) reach(current *config.Process, transportName string) {
	e := p.entry
	kind := p.book.Connections.KindOf(transportName)
	endpoint, _ := host.FindEndpoint(p.book.Config(), transportName)
	old := *current
	old.Transport = transportName
	old.Family = kind.Name
	old.Traits = kind.Traits
	old.Options = current.OptionsOn(kind, endpoint.URL)
	old.Queue = e.Address.Queue
	old.Format = e.Format
	old.Priority = e.Priority
	old.Ordering = e.Ordering
	old.RetryOrder = e.RetryOrder
	old.OrderBy = e.OrderBy
	old.FairBy = e.FairBy
	if current.DeadLetter.Transport == current.Transport && kind.Traits.HostsStores {
		old.DeadLetter.Transport = transportName
	}
	driver, err := p.book.Connections.CurrentDriver(transportName)
	locator, canLocate := driver.(address.Locator)
	if err == nil && canLocate {
		old.Options, err = locator.OptionsAt(p.book.Binding(&old), e.Layout, false)
	}
	broadcaster, canCopy := driver.(brokerops.Broadcaster)
	isNeighbour := canCopy && transportName == current.Transport
	sharesSource := isNeighbour && broadcaster.ShareSource(p.book.Binding(&old), p.book.Binding(current))
	// With a list of topics, a process can read the same ones under another queue name.
	readsSameLog := sharesSource && kind.Traits.BacklogPerProcess
	hasSameQueue := transportName == current.Transport && old.Queue == current.Queue
	isShared := hasSameQueue || readsSameLog
	if err == nil && canLocate && isShared {
		old.Options, err = locator.OptionsAt(p.book.Binding(&old), e.Layout, true)
	}
	if err != nil {
		p.Unreachable = fmt.Errorf("open %s: %w", e.Address.Describe(), err)
		return
	}
	p.Queue = &old
	p.GetsCopies = sharesSource && !kind.Traits.BacklogPerProcess
	p.SharesDeadLetters = p.sharesDeadLetters(current)
}

func (p *Previous) sharesDeadLetters(current *config.Process) bool {
	old := p.Queue
	switch current.DeadLetter.Driver {
	case supervision.DeadLogOnly:
		return true
	case "", supervision.DeadAuto:
		return old.Transport == current.Transport && p.book.Queues.Locate(old).DeadLetters == p.book.Queues.Locate(current).DeadLetters
	}
	return old.Queue == current.Queue && old.DeadLetter.Transport == current.DeadLetter.Transport
}
