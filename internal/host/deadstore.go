package host

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// DeadStore opens the dead-letter store of a process.
func (q *Queues) DeadStore(ctx context.Context, process *config.Process) (deadletter.Store, error) {
	if process.DeadLetter.Driver == supervision.DeadLogOnly {
		return nil, Errorf(errors.ErrUnsupported, "process %s keeps no dead letters (dead_letter.driver: log_only): look into its log", process.Name)
	}
	if store, err := q.ExternalDeadStore(process); store != nil || err != nil {
		return store, err
	}
	driver, err := q.connections.CurrentDriver(process.Transport)
	if err != nil {
		return nil, err
	}
	opener, ok := driver.(deadletter.Opener)
	if !ok {
		return nil, Errorf(errors.ErrUnsupported, "transport %s has no dead letters that can be read", process.Transport)
	}
	return opener.OpenDeadLetters(ctx, q.Binding(process))
}

// AllDeadStores opens the stores that can have dead letters of a process and can be read. A broker
// puts those that it makes itself in its own, even if the process keeps its others elsewhere.
func (q *Queues) AllDeadStores(ctx context.Context, name string) (stores []deadletter.Store) {
	process, driver, err := q.connections.Resolve(name)
	if err != nil {
		return nil
	}
	if external, err := q.ExternalDeadStore(process); err == nil && external != nil {
		stores = append(stores, external)
	}
	if opener, ok := driver.(deadletter.Opener); ok {
		if own, err := opener.OpenDeadLetters(ctx, q.Binding(process)); err == nil {
			stores = append(stores, own)
		}
	}
	return stores
}

// ExternalDeadStore returns the store of a process whose dead letters are kept by a
// feature or by another transport, and nil for any other process.
func (q *Queues) ExternalDeadStore(process *config.Process) (DeadLetterStore, error) {
	for _, a := range q.features.list {
		if a.DeadLetters == nil {
			continue
		}
		if store, err := a.DeadLetters(process); store != nil || err != nil {
			return store, err
		}
	}
	dead := process.DeadLetter
	switch dead.Driver {
	case "", supervision.DeadAuto, supervision.DeadLogOnly:
		return nil, nil
	case supervision.DeadRedisList:
		if dead.Transport == "" || dead.Transport == process.Transport {
			return nil, nil
		}
		return q.hostedDeadStore(process)
	default:
		return nil, core.SetupKeyf("dead_letter.driver", "process %s: this program does not support dead_letter.driver: %s", process.Name, dead.Driver)
	}
}

func (q *Queues) hostedDeadStore(process *config.Process) (DeadLetterStore, error) {
	transportName := process.DeadLetter.Transport
	driver, err := q.connections.CurrentDriver(transportName)
	if err != nil {
		return nil, err
	}
	if host, ok := driver.(brokerops.DeadLetterHost); ok {
		sink, err := host.HostDeadLetters(q.Binding(process), process.DeadLetter.Prefix, func(n int, ids []string) {
			q.features.emit(&core.Event{Kind: core.EventDeadOverflow, Time: time.Now(), Process: process.Name, Transport: transportName, Queue: process.Queue, N: n, IDs: ids})
		})
		if err != nil {
			return nil, err
		}
		if store, ok := sink.(DeadLetterStore); ok {
			return store, nil
		}
	}
	return nil, core.Setupf("transport %s cannot keep the dead letters of process %s: name a redis transport", transportName, process.Name)
}
