package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// MaxConcurrency is the highest concurrency of an override.
const MaxConcurrency = 100_000

const (
	complianceTimeout = 3 * time.Second
	maxNameBytes      = 255
)

// ChangeFunc changes the override of a process. It then waits a few seconds for the live hosts to
// comply. The change is stored even if they do not.
type ChangeFunc func(f *Feature, ctx context.Context, process string) (Override, error)

// SetConcurrency returns the change that sets the handlers per replica on all hosts, including
// those that start later.
func SetConcurrency(n int) ChangeFunc {
	return func(f *Feature, ctx context.Context, process string) (Override, error) {
		if n < 1 || n > MaxConcurrency {
			return Override{}, host.Errorf(host.ErrInvalid, "concurrency must be between 1 and %d, not %d", MaxConcurrency, n)
		}
		return f.changeConcurrency(ctx, process, n)
	}
}

// ResetConcurrency undoes SetConcurrency.
func (f *Feature) ResetConcurrency(ctx context.Context, process string) (Override, error) {
	return f.changeConcurrency(ctx, process, 0)
}

func (f *Feature) changeConcurrency(ctx context.Context, process string, n int) (Override, error) {
	err := f.writeSetting(ctx, process, settingConcurrency, n)
	if err != nil {
		return Override{}, err
	}
	return f.awaitHosts(ctx, process, expectation{timeout: complianceTimeout, isMet: allComply, isPausedAtBroker: f.isPausedAtBroker(ctx, process)})
}

func (f *Feature) writeSetting(ctx context.Context, process, setting string, value int) error {
	if process == "" || len(process) > maxNameBytes {
		return host.Errorf(host.ErrInvalid, "a process name must have 1 to %d bytes, not %d", maxNameBytes, len(process))
	}
	if _, err := f.Process(process); errors.Is(err, host.ErrUnknownProcess) && !f.Knows(ctx, process) {
		return err
	}
	store, _, err := f.openStore()
	if err != nil {
		return err
	}
	return store.writeSetting(ctx, setting, process, value)
}

// Announce makes all hosts call Attachment.Instructed at their next poll.
func (f *Feature) Announce(ctx context.Context) error {
	store, _, err := f.openStore()
	if err != nil {
		return err
	}
	return store.writeSetting(ctx, settingAnnounced, "", 1)
}

// expectation is what a change waits for.
type expectation struct {
	isMet   func(Override) bool
	timeout time.Duration
	// isPausedAtBroker adds what the store does not know.
	isPausedAtBroker bool
}

func allComply(o Override) bool { return o.Complied == o.Hosts }

func (f *Feature) awaitHosts(ctx context.Context, process string, e expectation) (Override, error) {
	for deadline := time.Now().Add(e.timeout); ; {
		current, err := f.readSnapshot(ctx)
		if err != nil {
			return Override{}, fmt.Errorf("the change is stored, but the hosts cannot be read: %w", err)
		}
		current.pausedAtBroker = map[string]bool{process: e.isPausedAtBroker}
		o := current.compliance(process)[0]
		if e.isMet(o) || time.Now().After(deadline) || !wait.Sleep(ctx, rereadInterval) {
			return o, nil
		}
	}
}

// Overrides returns the overrides in force by process, in one call to the store.
func (f *Feature) Overrides(ctx context.Context) (map[string]supervision.Override, error) {
	store, _, err := f.openStore()
	if err == nil {
		err = store.Responsive()
	}
	if err != nil {
		return nil, err
	}
	current, _, err := store.readInstructions(ctx, nil)
	return current.overrides, err
}

// Knows reports whether a host has the process or an override names it. Hosts may have another
// config, and the override of a process that has left the config must remain resettable.
func (f *Feature) Knows(ctx context.Context, process string) bool {
	current, _ := f.readSnapshot(ctx) // the snapshot is empty after an error
	_, overridden := current.overrides[process]
	return overridden || slices.ContainsFunc(current.hosts, func(h heartbeat) bool {
		return slices.ContainsFunc(h.Processes, func(p HostProcess) bool { return p.Process == process })
	})
}

// RunningElsewhere counts the other live hosts on which a process fetches jobs, or tries to. It returns nil if
// that is unknown.
func (f *Feature) RunningElsewhere(ctx context.Context, process string) *int {
	current, err := f.readSnapshot(ctx)
	if err != nil || f.agent == nil || !current.shared {
		return nil
	}
	fetching := []supervision.State{supervision.StateStarting, supervision.StateRunning, supervision.StateRetrying}
	fetches := func(p HostProcess) bool {
		return p.Process == process && slices.Contains(fetching, supervision.State(p.State))
	}
	running := 0
	for _, h := range current.hosts {
		if h.ID != f.agent.id && h.Health != HealthLost && slices.ContainsFunc(h.Processes, fetches) {
			running++
		}
	}
	return &running
}
