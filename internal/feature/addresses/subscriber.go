package addresses

import (
	"context"
	"crypto/sha256"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport"
)

// subscriberOf lets a broker that keeps finished jobs tell a renamed process from a new subscriber.
func (b *Book) subscriberOf(p *config.Process) core.Subscriber {
	if !p.Traits.BacklogPerProcess {
		return core.Subscriber{}
	}
	cfg := b.Config()
	groupOf := func(process string) string { return b.Queues.Address(cfg.Process(process)).Group }
	peers := b.Queues.Subscribers(p.Name)
	subscriber := core.Subscriber{
		MayBeRenamed: cfg.Path != "", // In Go, a process has the name of its queue.
		Peers:        slicex.Map(peers, groupOf),
		Topics:       map[string][]string{},
	}
	for _, topic := range cfg.TopicsOf(p.Name) {
		if topic.Topic.IsAtBroker {
			subscribes := func(peer string) bool { return slices.Contains(topic.Topic.Processes, peer) }
			subscriber.Topics[topic.Queue] = slicex.Map(slicex.Filter(peers, subscribes), groupOf)
		}
	}
	for _, handler := range describeHandlers(cfg, p) {
		// Two services may both run "python worker.py", but they rarely share a state store too.
		digest := sha256.Sum256(fmt.Appendf(nil, "%s %q %s", describeState(cfg), p.Types, handler))
		subscriber.Handlers = append(subscriber.Handlers, fmt.Sprintf("%x", digest[:8]))
	}
	return subscriber
}

// describeHandlers names the program instead if the config has no handler for the process.
func describeHandlers(cfg *config.Config, p *config.Process) (all []string) {
	for _, h := range cfg.HandlersOf(p.Name) {
		target := "log"
		switch {
		case h.HTTP != nil:
			target = mask.URL(h.HTTP.URL)
		case h.Exec != nil:
			target = fmt.Sprintf("%q", h.Exec.Command)
		case h.Worker != nil:
			target = fmt.Sprintf("%q", h.Worker.Command)
		}
		all = append(all, h.Pattern+" "+target)
	}
	if build, isKnown := debug.ReadBuildInfo(); isKnown && len(all) == 0 {
		all = append(all, build.Path)
	}
	return all
}

func describeState(cfg *config.Config) string {
	if cfg.State == nil {
		return ""
	}
	endpoint, _ := host.FindEndpoint(cfg, cfg.State.Transport)
	return mask.URL(endpoint.URL) + " " + cfg.State.Prefix
}

// diagnoseRename reports what a host would refuse.
func (b *Book) diagnoseRename(ctx context.Context, c *host.Checkup) {
	driver, _ := b.Connections.CurrentDriver(c.Process.Transport) // The driver's users report an error.
	keeper, keepsFinished := driver.(address.PositionKeeper)
	if !keepsFinished {
		return
	}
	binding := b.Binding(c.Process)
	binding.Subscriber = b.subscriberOf(c.Process)
	rename, _ := keeper.FindRename(ctx, binding) // Other checks report a server that is down.
	if rename != nil {
		c.Add("group", transport.SeverityError, rename.Problem, "the process does not start", rename.Choices)
	}
}
