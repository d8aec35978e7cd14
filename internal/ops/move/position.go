package move

import (
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
)

// checkPosition refuses a source whose broker would offer its finished jobs as waiting ones.
func (m *move) checkPosition(ctx context.Context, driver core.Driver) error {
	keeper, keepsFinished := driver.(address.PositionKeeper)
	if !keepsFinished {
		return nil
	}
	err := m.checkOtherGroups(ctx, keeper)
	if err != nil {
		return err
	}
	return m.checkDoubtful(ctx, keeper)
}

// checkOtherGroups refuses a group that is new to a queue in which another has run jobs.
func (m *move) checkOtherGroups(ctx context.Context, keeper address.PositionKeeper) error {
	hasOwn, others, err := keeper.Positions(ctx, m.deps.Binding(m.from))
	if err != nil || hasOwn {
		return err
	}
	own := m.deps.Queues.Address(m.from)
	// The group of another subscriber is not an earlier name of this one.
	others = slices.DeleteFunc(others, func(name string) bool { return m.isAnotherSubscriber(own, name) })
	if len(others) > 0 {
		return host.Errorf(host.ErrInvalid, "group %q has never read queue %s, so the jobs that group %q has finished would run again: "+
			"move them from a process with kafka.group: %q", own.Group, own.Queue, others[0], others[0])
	}
	return nil
}

// checkDoubtful needs consent to move jobs that may have run already. A dry run only notes them.
func (m *move) checkDoubtful(ctx context.Context, keeper address.PositionKeeper) error {
	if m.opts.AcceptRepeats {
		return nil
	}
	jobs, err := m.countDoubtful(ctx, keeper)
	if err != nil || jobs == 0 {
		return err
	}
	own := m.deps.Queues.Address(m.from)
	text := fmt.Sprintf("%d of the jobs in queue %s may have run already, because Kafka may have expired the offsets of group %q: add --yes to move them too", jobs, own.Queue, own.Group)
	if m.previous != nil {
		text += ", or give the address up with --abandon"
	}
	if !m.opts.DryRun {
		return host.Errorf(host.ErrInvalid, "%s", text)
	}
	if m.opts.Note != nil {
		m.opts.Note(text)
	}
	return nil
}

// countDoubtful returns the number of the source's waiting jobs that may have run already.
func (m *move) countDoubtful(ctx context.Context, keeper address.PositionKeeper) (int64, error) {
	if m.previous != nil {
		return m.previous.Doubtful(ctx)
	}
	progress, err := keeper.Progress(ctx, m.deps.Binding(m.from), nil)
	return progress.Doubtful(m.deps.Addresses.WasHosted(ctx, m.from)), err
}

func (m *move) isAnotherSubscriber(own address.Address, groupName string) bool {
	own.Group = groupName
	return slices.ContainsFunc(m.deps.Config().Processes, func(p *config.Process) bool {
		hasSwitchedToo := m.isSwitch() && p.Name == groupName
		return p.Name != m.to.Name && (hasSwitchedToo || m.deps.Queues.Address(p) == own)
	})
}
