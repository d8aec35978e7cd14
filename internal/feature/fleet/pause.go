package fleet

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// A process has one pause, which is kept in the first of these places that exists:
//
//  1. its broker, where the libraries see it too;
//  2. the overrides in the fleet store, which may be in the memory of this host;
//  3. the process manager of this host.
//
// A process can change its broker or store while it is paused, so Resume clears them all.

// pauseTimeout outlasts the time for which a host that has crashed counts as live.
const pauseTimeout = lostAfter + 2*time.Second

// Pause stops a process from fetching jobs. The result's scope says whether that holds for all hosts, including
// those that start later. It fails if a live host may go on. In a program that can reach no host, the error
// is errors.ErrUnsupported or host.ErrEmbedded.
func (f *Feature) Pause(ctx context.Context, process string) (Override, error) {
	isAtBroker, err := f.pauseAtBroker(ctx, process, true)
	if err != nil {
		return Override{}, err
	}
	if isAtBroker {
		// The broker enforces the pause, so the store only adds the numbers of hosts.
		o, _ := f.awaitHosts(ctx, process, expectation{isMet: allComply, timeout: complianceTimeout, isPausedAtBroker: true})
		o.Process = process
		o.Scope = ScopeAllHosts
		o.Paused = true
		return o, nil
	}
	err = f.writeSetting(ctx, process, settingPaused, 1)
	if lacksStore(err) && f.Runner.Host() != nil {
		return Override{Process: process, Scope: ScopeHost, Paused: true}, f.Runner.Host().Manager().Pause(ctx, process)
	}
	if err != nil {
		return Override{}, err
	}
	o, err := f.awaitHosts(ctx, process, expectation{isMet: allComply, timeout: pauseTimeout})
	if err == nil && !allComply(o) {
		err = host.Errorf(core.ErrUnavailable, "the pause is stored, but only %d of %d hosts have applied it: see which with the command hosts", o.Complied, o.Hosts)
	}
	return o, err
}

// Resume ends the pause. Override.PausedHosts counts the hosts whose own workers keep the process paused.
func (f *Feature) Resume(ctx context.Context, process string) (Override, error) {
	isAtBroker, brokerErr := f.pauseAtBroker(ctx, process, false)
	storeErr := f.writeSetting(ctx, process, settingPaused, 0)
	if lacksStore(storeErr) && isAtBroker {
		return Override{Process: process, Scope: ScopeAllHosts}, brokerErr
	}
	if lacksStore(storeErr) && f.Runner.Host() != nil {
		return Override{Process: process, Scope: ScopeHost}, f.Runner.Host().Manager().Resume(ctx, process)
	}
	err := errors.Join(brokerErr, storeErr)
	if err != nil {
		return Override{}, err
	}
	allRun := func(o Override) bool { return allComply(o) && o.PausedHosts == 0 }
	o, err := f.awaitHosts(ctx, process, expectation{isMet: allRun, timeout: complianceTimeout})
	if err == nil && isAtBroker {
		o.Scope = ScopeAllHosts
	}
	return o, err
}

// IsPaused reports whether a process is known to have been paused with Pause.
func (f *Feature) IsPaused(ctx context.Context, process string) bool {
	overrides, _ := f.Overrides(ctx) // there are none after an error
	return overrides[process].Paused || f.isPausedAtBroker(ctx, process)
}

func (f *Feature) isPausedAtBroker(ctx context.Context, process string) bool {
	pauser, _ := f.pauserOf(process)
	if pauser == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, host.SampleTimeout)
	defer cancel()
	stats, err := f.Queues.Inspect(ctx, process)
	return err == nil && stats.Paused != nil && *stats.Paused
}

func lacksStore(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrEmbedded)
}

// pauserOf returns nil if the broker of a process keeps no pause, or if this program does not reach it.
func (f *Feature) pauserOf(name string) (core.QueuePauser, error) {
	_, driver, err := f.Connections.Resolve(name)
	if lacksStore(err) || errors.Is(err, host.ErrUnknownProcess) {
		return nil, nil //nolint:nilnil // The pause has other places.
	}
	pauser, _ := driver.(core.QueuePauser)
	return pauser, err
}

func (f *Feature) pauseAtBroker(ctx context.Context, name string, paused bool) (hasPause bool, _ error) {
	pauser, err := f.pauserOf(name)
	if err != nil || pauser == nil {
		return false, err
	}
	process, err := f.Process(name)
	if err != nil {
		return false, err
	}
	defer f.Queues.Samples().Expire()
	ctx, cancel := context.WithTimeout(ctx, host.SampleTimeout)
	defer cancel()
	return true, pauser.PauseQueue(ctx, f.Binding(process), paused)
}

// readBrokerPauses returns the processes of the config that recent samples show as paused.
func (f *Feature) readBrokerPauses(ctx context.Context) map[string]bool {
	var names []string
	for _, process := range f.Config().Processes {
		if pauser, _ := f.pauserOf(process.Name); pauser != nil {
			names = append(names, process.Name)
		}
	}
	paused := map[string]bool{}
	for i, sample := range f.Queues.Samples().Recent(ctx, names...) {
		if sample.Err == nil && sample.Stats.Paused != nil && *sample.Stats.Paused {
			paused[names[i]] = true
		}
	}
	return paused
}
