package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes"
)

// MaxConcurrency is the highest concurrency of an override.
const MaxConcurrency = 100_000

const (
	complianceTimeout = 3 * time.Second
	maxNameBytes      = 255
)

// ChangeFunc changes the override of a process. It then waits a few seconds for the live hosts to
// comply. The change is stored even if they do not.
type ChangeFunc func(ctx context.Context, s *host.Service, process string) (Override, error)

// SetConcurrency returns the change that sets the handlers per replica on all hosts, including
// those that start later.
func SetConcurrency(n int) ChangeFunc {
	return func(ctx context.Context, s *host.Service, process string) (Override, error) {
		if n < 1 || n > MaxConcurrency {
			return Override{}, host.Errorf(host.ErrInvalid, "concurrency must be between 1 and %d, not %d", MaxConcurrency, n)
		}
		return changeConcurrency(ctx, s, process, n)
	}
}

// ResetConcurrency undoes SetConcurrency.
func ResetConcurrency(ctx context.Context, s *host.Service, process string) (Override, error) {
	return changeConcurrency(ctx, s, process, 0)
}

func changeConcurrency(ctx context.Context, s *host.Service, process string, n int) (Override, error) {
	err := writeSetting(ctx, s, process, settingConcurrency, n)
	if err != nil {
		return Override{}, err
	}
	return awaitHosts(ctx, s, process, expectation{timeout: complianceTimeout, isMet: allComply, isPausedAtBroker: isPausedAtBroker(ctx, s, process)})
}

func writeSetting(ctx context.Context, s *host.Service, process, setting string, value int) error {
	if process == "" || len(process) > maxNameBytes {
		return host.Errorf(host.ErrInvalid, "a process name must have 1 to %d bytes, not %d", maxNameBytes, len(process))
	}
	if _, err := s.Process(process); errors.Is(err, host.ErrUnknownProcess) && !Knows(ctx, s, process) {
		return err
	}
	store, _, err := openStore(s)
	if err != nil {
		return err
	}
	return store.writeSetting(ctx, setting, process, value)
}

// expectation is what a change waits for.
type expectation struct {
	isMet   func(Override) bool
	timeout time.Duration
	// isPausedAtBroker adds what the store does not know.
	isPausedAtBroker bool
}

func allComply(o Override) bool { return o.Complied == o.Hosts }

func awaitHosts(ctx context.Context, s *host.Service, process string, e expectation) (Override, error) {
	for deadline := time.Now().Add(e.timeout); ; {
		current, err := readSnapshot(ctx, s)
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
func Overrides(ctx context.Context, s *host.Service) (map[string]processes.Override, error) {
	store, _, err := openStore(s)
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
func Knows(ctx context.Context, s *host.Service, process string) bool {
	current, _ := readSnapshot(ctx, s) // the snapshot is empty after an error
	_, overridden := current.overrides[process]
	return overridden || slices.ContainsFunc(current.hosts, func(h heartbeat) bool {
		return slices.ContainsFunc(h.Processes, func(p HostProcess) bool { return p.Process == process })
	})
}

// RunningElsewhere counts the other live hosts on which a process fetches jobs, or tries to. It returns nil if
// that is unknown.
func RunningElsewhere(ctx context.Context, s *host.Service, process string) *int {
	own, isHost := host.Lookup[*agent](s)
	current, err := readSnapshot(ctx, s)
	if err != nil || !isHost || !current.shared {
		return nil
	}
	fetching := []processes.State{processes.StateStarting, processes.StateRunning, processes.StateRetrying}
	fetches := func(p HostProcess) bool {
		return p.Process == process && slices.Contains(fetching, processes.State(p.State))
	}
	running := 0
	for _, h := range current.hosts {
		if h.ID != own.id && h.Health != HealthLost && slices.ContainsFunc(h.Processes, fetches) {
			running++
		}
	}
	return &running
}
