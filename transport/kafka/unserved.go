package kafka

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/inspect"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

var _ brokerops.QueueFinder = (*Driver)(nil)

// UnservedQueues implements brokerops.QueueFinder. It finds the delayed jobs of the known queues that wait for a
// group which does not exist or has no members.
func (d *Driver) UnservedQueues(ctx context.Context, known []core.Binding) (found []brokerops.UnservedQueue, searching bool, _ error) {
	var queues []*queue.Config
	prefixes := map[string]bool{}
	for _, b := range known {
		cfg, err := d.configOf(b)
		if err != nil { // The process reports it.
			continue
		}
		if !prefixes[cfg.QueuePrefix()] {
			queues = append(queues, cfg)
		}
		prefixes[cfg.QueuePrefix()] = true
		prefixes[cfg.Prefix()] = true
	}
	for _, cfg := range queues {
		err := cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) error {
			stranded, err := inspect.Stranded(ctx, cfg, adm, prefixes)
			found = append(found, stranded...)
			return err
		})
		// A restricted user may be refused the topics of another process.
		if err != nil && !setuperr.Is(err) {
			return found, false, err
		}
	}
	return found[:min(len(found), brokerops.MaxUnservedQueues)], false, nil
}

// refusalLifetime is short, because the group's first worker may be starting.
const refusalLifetime = time.Second

// groupGuard protects a publisher that was told no group, and so assumes one with the name of its queue.
type groupGuard struct {
	cfg *queue.Config

	mu         sync.Mutex
	refusal    error
	validUntil time.Time
}

// guardOf returns nil if the group is known. A process of a config file always has options.
func (d *Driver) guardOf(cfg *queue.Config) *groupGuard {
	if cfg.Binding.Options != nil || d.options.Group != "" {
		return nil
	}
	return &groupGuard{cfg: cfg}
}

// check returns an error if the assumed group does not exist, and others work on the queue. In doubt it returns none.
func (g *groupGuard) check(ctx context.Context) error {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Now().Before(g.validUntil) {
		return g.refusal
	}
	var others []string
	err := g.cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) (err error) {
		others, err = inspect.GroupsInstead(ctx, g.cfg, adm)
		return err
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	g.refusal = nil
	g.validUntil = time.Now().Add(g.cfg.RiskInterval)
	if err == nil && len(others) > 0 {
		g.refusal = core.Setupf("a delayed job waits for one group of topic %s, and group %q does not exist: set kafka.Options.Group to that of the workers, who use %s",
			g.cfg.Topic, g.cfg.Group, strings.Join(others, ", "))
		g.validUntil = time.Now().Add(refusalLifetime)
	}
	return g.refusal
}
