package move

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/tracking"
)

// FromPrevious brings the jobs and dead letters of a process from its previous addresses to its current one. It goes
// on after an address that fails, and its error names what stays behind.
func FromPrevious(ctx context.Context, deps *Deps, name string, opts Options) (Report, error) {
	target, all, err := previousOf(ctx, deps, name)
	if err != nil {
		return Report{}, err
	}
	for _, split := range deps.Addresses.FindSplits(ctx, target) {
		if split.WereSubscribers && split.SharesQueue {
			return Report{}, host.Errorf(host.ErrInvalid, "%s, and a move would merge their backlogs: %s", split.Message(), split.Remedy())
		}
		if split.IsRefused() {
			return Report{}, split.Err()
		}
	}
	if len(all) == 0 && opts.Note != nil {
		opts.Note("process " + name + " has no previous address; after a rename, use --from and --to")
	}
	m := &move{deps: deps, to: target, opts: opts}
	for _, old := range all {
		if m.room() > 0 {
			err = errors.Join(err, m.bring(ctx, old))
		}
	}
	return m.report, err
}

func (m *move) bring(ctx context.Context, old addresses.Previous) error {
	if old.Unreachable != nil {
		return fmt.Errorf("%w: put that transport back, or give them up with --abandon", old.Unreachable)
	}
	m.from = old.Queue
	m.previous = &old
	m.opts.Dead = !old.SharesDeadLetters
	counts, err := old.Count(ctx)
	if old.GetsCopies && counts.Waiting > 0 && !m.opts.AcceptRepeats && !m.opts.DryRun {
		return host.Errorf(host.ErrInvalid, "%s is not moved: %s", old.Address.Describe(), addresses.CopiesRemedy)
	}
	// An empty address may have no queue that could be drained.
	if err == nil && counts != (addresses.Counts{}) {
		err = m.countOrRun(ctx)
	}
	if err == nil && !m.opts.DryRun {
		counts, err = old.CountAndMark(ctx)
		m.noteLeft(old, counts)
	}
	if err != nil {
		return fmt.Errorf("move from %s: %w", old.Address.Describe(), err)
	}
	return nil
}

func (m *move) noteLeft(old addresses.Previous, counts addresses.Counts) {
	if m.opts.Note == nil || m.room() == 0 {
		return
	}
	place := old.Address.Describe()
	switch {
	case counts.HidesDelayed:
		m.opts.Note("the delayed jobs of " + place + " cannot be read: move again when they are due")
	case counts.Waiting > 0:
		m.opts.Note(fmt.Sprintf("%s still counts %d jobs, which are new, held by a worker, or cannot be read before they are due: move again later", place, counts.Waiting))
	}
}

// Abandon gives up the previous addresses of a process, or all of one that is removed, and returns them. Their jobs stay at the broker, and count as lost.
func Abandon(ctx context.Context, deps *Deps, name string, dryRun bool) (given []address.Address, _ error) {
	_, all, err := previousOf(ctx, deps, name)
	if errors.Is(err, host.ErrUnknownProcess) {
		removed, _ := deps.Addresses.OfRemoved(ctx, name) // The process then stays unknown.
		if len(removed) > 0 {
			all, err = withJobs(removed)
		}
	}
	for _, old := range all {
		if old.GetsCopies && !dryRun {
			deps.Logger().Warn("address.still_bound", "queue", old.Address.Queue, "detail", "the queue keeps filling if it still has its bindings")
		}
		given = append(given, old.Address)
		if !dryRun {
			err = errors.Join(err, old.Abandon(ctx))
		}
	}
	return given, err
}

func previousOf(ctx context.Context, deps *Deps, name string) (*config.Process, []addresses.Previous, error) {
	process, err := deps.Process(name)
	if err != nil {
		return nil, nil, err
	}
	_, err = deps.Stores.HostsState("previous addresses")
	if err != nil {
		return nil, nil, fmt.Errorf("%w; or define a process for the old queue, and use --from and --to", err)
	}
	all, err := deps.Addresses.Previous(ctx, process)
	if err == nil {
		all, err = withJobs(all)
	}
	return process, all, err
}

// withJobs returns the addresses that may have jobs. It refuses while hosts use one, because an outdated config would
// otherwise move the jobs away from them.
func withJobs(all []addresses.Previous) ([]addresses.Previous, error) {
	all = slices.DeleteFunc(all, func(old addresses.Previous) bool { return old.Queue == nil && old.Unreachable == nil })
	for _, old := range all {
		if old.IsServed {
			return nil, host.Errorf(tracking.ErrWrongState,
				"a host still consumes from %s: finish the deploy, and run this command with the hosts' config", old.Address.Describe())
		}
	}
	return all, nil
}
