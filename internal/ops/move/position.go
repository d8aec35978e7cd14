package move

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
)

// positionLifetime is the default time for which Kafka keeps the offsets of a group without members.
const positionLifetime = 7 * 24 * time.Hour

// checkPosition refuses a source whose broker would offer its finished jobs as waiting ones.
func (m *move) checkPosition(ctx context.Context, driver core.Driver) error {
	keeper, keepsFinished := driver.(address.PositionKeeper)
	if !keepsFinished {
		return nil
	}
	hasOwn, others, err := keeper.Positions(ctx, m.service.Binding(m.from))
	if err != nil || hasOwn {
		return err
	}
	own := m.service.Address(m.from)
	// The group of another subscriber is not an earlier name of this one.
	others = slices.DeleteFunc(others, func(name string) bool { return m.isAnotherSubscriber(own, name) })
	if len(others) > 0 {
		return host.Errorf(host.ErrInvalid, "group %q has never read queue %s, so the jobs that group %q has finished would run again: "+
			"move them from a process with kafka.group: %q", own.Group, own.Queue, others[0], others[0])
	}
	stats, err := m.service.InspectQueue(ctx, m.from)
	mayHaveExpired := stats.OldestSeconds != nil && *stats.OldestSeconds > positionLifetime.Seconds()
	if m.isSwitch() && mayHaveExpired {
		return host.Errorf(host.ErrInvalid, "group %q has no offsets in queue %s, which may have expired, so finished jobs could run again: "+
			"abandon the address, or define a process for it and use --from and --to", own.Group, own.Queue)
	}
	return err
}

func (m *move) isAnotherSubscriber(own address.Address, groupName string) bool {
	own.Group = groupName
	return slices.ContainsFunc(m.service.Config().Processes, func(p *config.Process) bool {
		hasSwitchedToo := m.isSwitch() && p.Name == groupName
		return p.Name != m.to.Name && (hasSwitchedToo || m.service.Address(p) == own)
	})
}
