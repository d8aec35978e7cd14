package addresses

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

// A Kafka group has the name of its process by default. So a renamed process is a new group, which reads all the
// records that the topic has kept.

// rerunTimeout bounds the time for which the check delays the start of a host's processes.
const rerunTimeout = 2 * time.Second

// firstCommit is the time within which a new group has committed all its partitions.
const firstCommit = 30 * time.Second

// Rerun warns of a process whose first start will repeat finished jobs.
type Rerun struct{ Message, Remedy string }

// FindRerun returns nil unless the group of p is new to its queue, and the store knows a group that has run the
// queue's jobs for p or for a process that the config lacks. That may be the same group, if its offsets have expired.
func FindRerun(ctx context.Context, s *host.Service, p *config.Process) (*Rerun, error) {
	driver, _ := s.CurrentDriver(p.Transport) // The driver's users report an error.
	keeper, keepsFinished := driver.(address.PositionKeeper)
	if !keepsFinished || openStore(s) == nil {
		return nil, nil
	}
	own := s.Address(p)
	stored, err := read(ctx, s, p.Name)
	if err != nil {
		return nil, err
	}
	if hasHosted(stored, own) {
		return findExpiry(ctx, s, p, keeper, stored)
	}
	_, groups, err := keeper.Positions(ctx, s.Binding(p))
	for _, group := range groups {
		old := own
		old.Group = group
		isInUse := slices.ContainsFunc(s.Config().Processes, func(other *config.Process) bool { return other.Enabled && s.Address(other) == old })
		wasUsed := hasHosted(stored, old) || WasDefaultGroup(ctx, s, old)
		if wasUsed && !isInUse {
			return &Rerun{
				Message: fmt.Sprintf("process %s has the new group %q, so from kafka.start on it repeats the jobs that group %q has finished in queue %s", p.Name, own.Group, group, own.Queue),
				Remedy:  fmt.Sprintf("unless it is a new subscriber, set kafka.group: %q before it starts", group),
			}, nil
		}
	}
	return nil, err
}

// findExpiry asks the broker only while no live host is ready, because workers keep their offsets alive.
func findExpiry(ctx context.Context, s *host.Service, p *config.Process, keeper address.PositionKeeper, stored []state.Report[entry]) (*Rerun, error) {
	isNew := slices.ContainsFunc(stored, func(r state.Report[entry]) bool { return r.Value.ID == s.AddressID(p) && r.Age < firstCommit })
	overview, err := fleet.Read(ctx, s)
	isReady := func(h fleet.HostStatus) bool {
		return h.Health != fleet.HealthLost && slices.ContainsFunc(h.Processes, func(own fleet.HostProcess) bool { return own.Process == p.Name && own.Ready })
	}
	if isNew || err != nil || slices.ContainsFunc(overview.Hosts, isReady) {
		return nil, err
	}
	progress, err := keeper.Progress(ctx, s.Binding(p), nil)
	if err != nil || progress.Unplaced == 0 {
		return nil, err
	}
	return &Rerun{
		Message: fmt.Sprintf("Kafka has no offsets of group %q for %d jobs in queue %s, so process %s runs them even if they have finished before",
			s.Address(p).Group, progress.Unplaced, p.Queue, p.Name),
		Remedy: "let them run, or before a host starts set kafka.start to a time before the oldest job that still waits; all jobs before that time are skipped",
	}, nil
}

// WasDefaultGroup reports whether hosts have used an address for a process that has the name of its group.
func WasDefaultGroup(ctx context.Context, s *host.Service, a address.Address) bool {
	stored, _ := read(ctx, s, a.Group) // Without the store, the process is unknown.
	return hasHosted(stored, a)
}

// WasHosted reports whether hosts have run a process at its present address.
func WasHosted(ctx context.Context, s *host.Service, p *config.Process) bool {
	stored, _ := read(ctx, s, p.Name) // Without the store, that is unknown.
	return hasHosted(stored, s.Address(p))
}

func hasHosted(stored []state.Report[entry], a address.Address) bool {
	return anyHosted(stored, func(e entry) bool { return e.Address.SameQueue(a) })
}

// warnOfReruns runs before the processes join their groups, which are then no longer new.
func (b *book) warnOfReruns(ctx context.Context, processes []*config.Process) {
	ctx, cancel := context.WithTimeout(ctx, rerunTimeout)
	defer cancel()
	for _, p := range processes {
		rerun, _ := FindRerun(ctx, b.service, p) // The process reports a server that is down.
		if rerun != nil {
			b.service.Logger().Warn("address.new_group", "process", p.Name, "detail", rerun.Message, "fix", rerun.Remedy)
		}
	}
}

func (b *book) diagnose(ctx context.Context, c *host.Checkup) {
	diagnoseFanOut(ctx, b.service, c)
	rerun, _ := FindRerun(ctx, b.service, c.Process) // Other checks report a server that is down.
	if rerun != nil {
		c.Add("group", transport.SeverityWarning, rerun.Message, "finished jobs run again, and the old group's delayed jobs do not run", rerun.Remedy)
	}
}
