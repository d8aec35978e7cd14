package addresses

import (
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

// acceptFanOut is the value of accept with which an operator ends a fan-out.
const acceptFanOut = "fanout"

// Split is a pair of processes that have been subscribers of one event, or are written as such, and that no longer
// both get it under this config.
type Split struct {
	Process, Peer *config.Process
	// WereSubscribers means that the store shows it. Otherwise only the keys for another broker suggest it.
	WereSubscribers bool
	// IsRunning means that hosts have already run both at their present addresses.
	IsRunning bool
	// SharesQueue means that each would get only some of the events. Otherwise one would get none.
	SharesQueue bool
}

// FindSplits returns the splits of a process, including accepted ones. A store that fails is no evidence.
func (b *Book) FindSplits(ctx context.Context, p *config.Process) (splits []Split) {
	if len(b.Config().Processes) < 2 || !b.isLasting(p) {
		return nil
	}
	own, _ := b.read(ctx, p.Name)
	for _, peer := range b.Config().Processes {
		if peer.Name == p.Name || b.Config().ShareTopic(p.Name, peer.Name) || slices.Contains(b.Queues.Subscribers(p.Name), peer.Name) {
			continue
		}
		isListed := anyHosted(own, func(e entry) bool { return slices.Contains(e.Subscribers, peer.Name) })
		intended := b.intendedKind(p, peer)
		if !isListed && intended == "" {
			continue
		}
		theirs, _ := b.read(ctx, peer.Name)
		// The entries of release 0.7.0 list no subscribers.
		isOnIntended := func(e entry) bool { return e.Address.Kind == intended }
		ranAsIntended := anyHosted(own, isOnIntended) && anyHosted(theirs, isOnIntended)
		split := Split{
			Process: p, Peer: peer,
			WereSubscribers: ranAsIntended || (isListed && wasHosted(theirs)),
			IsRunning:       b.isHostedNow(p, own) && b.isHostedNow(peer, theirs),
			SharesQueue:     b.Queues.Address(p).SameQueue(b.Queues.Address(peer)) && b.Queues.Locate(p).Server == b.Queues.Locate(peer).Server,
		}
		if split.WereSubscribers || intended != "" {
			splits = append(splits, split)
		}
	}
	return splits
}

// anyHosted reports whether hosts have used an address that matches.
func anyHosted(stored []state.Report[entry], matches func(entry) bool) bool {
	return slices.ContainsFunc(stored, func(r state.Report[entry]) bool { return r.Value.ByHost && matches(r.Value) })
}

func wasHosted(stored []state.Report[entry]) bool {
	return anyHosted(stored, func(entry) bool { return true })
}

func (b *Book) isHostedNow(p *config.Process, stored []state.Report[entry]) bool {
	return anyHosted(stored, func(e entry) bool { return b.isAddressOf(p, e) })
}

// isAddressOf allows for a transport whose name or URL has changed, but not both.
func (b *Book) isAddressOf(p *config.Process, e entry) bool {
	isOnServer := e.Address.Transport == p.Transport || e.Server == b.Queues.Locate(p).Server
	return isOnServer && e.Address.SameQueue(b.Queues.Address(p))
}

// intendedKind returns the kind of broker on which the sections that both processes have for it would make them
// subscribers, or "". That is what remains if only their transport is changed.
func (b *Book) intendedKind(p, peer *config.Process) string {
	for _, endpoint := range b.Config().Transports {
		kind := b.Connections.KindOf(endpoint.Name)
		if (p.Family == kind.Name && peer.Family == kind.Name) || !p.HasSection(kind.Name) || !peer.HasSection(kind.Name) {
			continue
		}
		first, second := movedTo(p, endpoint.Name, kind, endpoint.URL), movedTo(peer, endpoint.Name, kind, endpoint.URL)
		broadcaster := b.Queues.Broadcaster(first)
		isApart := !b.Queues.Address(first).SameQueue(b.Queues.Address(second))
		if broadcaster != nil && isApart && broadcaster.ShareSource(b.Binding(first), b.Binding(second)) {
			return kind.Name
		}
	}
	return ""
}

func movedTo(p *config.Process, transportName string, kind transport.Transport, url string) *config.Process {
	moved := *p
	moved.Transport = transportName
	moved.Options = p.OptionsOn(kind, url)
	return &moved
}

// IsAccepted reports whether the operator has ended the fan-out on purpose.
func (s Split) IsAccepted() bool {
	return slices.Contains(s.Process.Accept, acceptFanOut) || slices.Contains(s.Peer.Accept, acceptFanOut)
}

// names is in the same order for both processes.
func (s Split) names() (first, second string) {
	return min(s.Process.Name, s.Peer.Name), max(s.Process.Name, s.Peer.Name)
}

// Message is the same for both processes.
func (s Split) Message() string {
	first, second := s.names()
	premise := "have keys that make them subscribers on another broker"
	if s.WereSubscribers {
		premise = "have been subscribers of the same events"
	}
	effect := "they have no common source, so an event reaches only the one that it is published to"
	if s.SharesQueue {
		effect = "they share one queue, so each gets only some of the events"
	}
	return fmt.Sprintf("processes %s and %s %s, but with this config %s", first, second, premise, effect)
}

// Remedy has the line that keeps the fan-out.
func (s Split) Remedy() string {
	first, second := s.names()
	return fmt.Sprintf("give each a queue of its own, add `topics: {events: {transport: %s, processes: [%s, %s]}}` and publish to that topic; "+
		"to end the fan-out on purpose, add accept: [%s] to one of them", s.Process.Transport, first, second, acceptFanOut)
}

// Err is the refusal of a config that has the split.
func (s Split) Err() error { return core.SetupKeyf("accept", "%s: %s", s.Message(), s.Remedy()) }

// IsRefused is false for a deployment that already runs this way.
func (s Split) IsRefused() bool { return s.WereSubscribers && !s.IsRunning && !s.IsAccepted() }

// CheckFanOut refuses a process whose config would end a fan-out. It warns if the evidence is not enough for that.
func (b *Book) CheckFanOut(ctx context.Context, p *config.Process) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, split := range b.FindSplits(ctx, p) {
		if split.IsRefused() {
			return split.Err()
		}
		if !split.IsAccepted() {
			b.Mistakes().Warn("subscribers.split", split.Message(), "fix", split.Remedy())
		}
	}
	return nil
}

func (b *Book) diagnoseFanOut(ctx context.Context, c *host.Checkup) {
	for _, split := range b.FindSplits(ctx, c.Process) {
		if !split.IsAccepted() {
			c.Add("subscribers", transport.SeverityWarning, split.Message(), "a subscriber misses events", split.Remedy())
		}
	}
}
