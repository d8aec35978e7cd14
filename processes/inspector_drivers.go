package processes

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// driverOperations are the queue operations of a Manager that was built from specs and drivers
// alone. Such a program has no config file, and so no job records to consult or update.
type driverOperations struct{ m *Manager }

func (d driverOperations) Stats(ctx context.Context, process string) (core.QueueStats, error) {
	return d.m.Inspect(ctx, process)
}

func (d driverOperations) SetPaused(ctx context.Context, process string, paused bool) error {
	p, err := d.m.find(process)
	if err != nil {
		return err
	}
	shared, err := p.pauseQueue(ctx, paused)
	if err == nil && !shared {
		err = fmt.Errorf("pause at the broker of %s: %w", p.spec.Transport, errors.ErrUnsupported)
	}
	return err
}

func (d driverOperations) DeadLetters(ctx context.Context, process string) (deadletter.Store, error) {
	p, err := d.m.find(process)
	if err != nil {
		return nil, err
	}
	if p.spec.DeadLetter.Driver == supervision.DeadLogOnly {
		return nil, fmt.Errorf("process %s keeps no dead letters (log_only): %w", process, errors.ErrUnsupported)
	}
	if sink, err := p.deadSink(); err != nil || sink != nil {
		if store, ok := sink.(deadletter.Store); ok {
			return store, nil
		}
		return nil, cmp.Or(err, fmt.Errorf("read the dead letters of transport %s: %w", p.deadEndpoint.Name, errors.ErrUnsupported))
	}
	driver, err := d.m.drivers.open(p.endpoint)
	if err != nil {
		return nil, err
	}
	opener, ok := driver.(deadletter.Opener)
	if !ok {
		return nil, fmt.Errorf("read the dead letters of transport %s: %w", p.endpoint.Name, errors.ErrUnsupported)
	}
	return opener.OpenDeadLetters(ctx, p.binding(0))
}

// Inspect returns the statistics of a process's queue, or errors.ErrUnsupported if its driver
// has none.
func (m *Manager) Inspect(ctx context.Context, name string) (core.QueueStats, error) {
	p, err := m.find(name)
	if err != nil {
		return core.QueueStats{}, err
	}
	driver, err := m.drivers.open(p.endpoint)
	if err != nil {
		return core.QueueStats{}, err
	}
	inspector, ok := driver.(core.Inspector)
	if !ok {
		return core.QueueStats{}, errors.ErrUnsupported
	}
	stats, err := inspector.Inspect(ctx, p.binding(0))
	if err == nil {
		stats.Dead, err = p.countDead(ctx, stats.Dead)
	}
	return stats, err
}
