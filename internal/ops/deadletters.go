package ops

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// DeadLetters gives access to the dead letters of one process. It needs no closing.
type DeadLetters struct {
	Process *config.Process
	Store   deadletter.Store

	service *Service
}

// DeadLetters opens the dead letters of a process, wherever its config keeps them. The
// error wraps errors.ErrUnsupported if they cannot be read.
func (s *Service) DeadLetters(ctx context.Context, name string) (*DeadLetters, error) {
	process, err := s.Process(name)
	if err != nil {
		return nil, err
	}
	store, err := s.deadStore(ctx, process)
	if err != nil {
		return nil, err
	}
	return &DeadLetters{Process: process, Store: store, service: s}, nil
}

// Count returns the number of dead letters.
func (d *DeadLetters) Count(ctx context.Context) (int64, error) { return d.Store.Count(ctx) }

// Select visits the dead letters that match filter, oldest first.
func (d *DeadLetters) Select(ctx context.Context, filter deadletter.Filter, visit func(*deadletter.Entry) error) error {
	return deadletter.Select(ctx, d.Store, d.own(filter), visit)
}

// Purge deletes the dead letters that match filter and returns their number.
func (d *DeadLetters) Purge(ctx context.Context, filter deadletter.Filter, opts deadletter.PurgeOptions) (int, error) {
	d.service.trackPurge(ctx, &opts)
	return deadletter.Purge(ctx, d.Store, d.own(filter), opts)
}

// Replay publishes the dead letters that match filter to the process named to, or to
// their own if to is empty. Each is removed once the broker has confirmed it.
func (d *DeadLetters) Replay(ctx context.Context, to string, filter deadletter.Filter, opts deadletter.ReplayOptions) (deadletter.Report, error) {
	target, err := d.service.Process(cmp.Or(to, d.Process.Name))
	if err != nil {
		return deadletter.Report{}, err
	}
	entry, err := d.service.openPublisher(ctx, target.Name)
	if err != nil {
		return deadletter.Report{}, err
	}
	d.service.trackReplay(ctx, target.Name, &opts)
	opts.Format, opts.MaxSize = target.Format, target.MaxSize
	return deadletter.Replay(ctx, d.Store, entry.port, d.own(filter), opts)
}

// own excludes the entries of other processes that share the store.
func (d *DeadLetters) own(filter deadletter.Filter) deadletter.Filter {
	var specs []processes.Spec
	for _, process := range d.service.Config().Processes {
		specs = append(specs, process.Spec)
	}
	filter.Without = processes.StrangersTo(d.Process.Spec, specs)
	return filter
}

func (s *Service) deadStore(ctx context.Context, process *config.Process) (deadletter.Store, error) {
	if process.DeadLetter.Driver == processes.DeadLogOnly {
		return nil, errorf(errors.ErrUnsupported, "process %s keeps no dead letters (dead_letter.driver: log_only): look into its log", process.Name)
	}
	if store, err := s.externalDeadStore(process); store != nil || err != nil {
		return store, err
	}
	driver, err := s.currentDriver(process.Transport)
	if err != nil {
		return nil, err
	}
	opener, ok := driver.(deadletter.Opener)
	if !ok {
		return nil, errorf(errors.ErrUnsupported, "transport %s has no dead letters that can be read", process.Transport)
	}
	return opener.OpenDeadLetters(ctx, s.Binding(process))
}

// externalDeadStore returns the store of a process whose dead letters are kept by a
// feature or by another transport, and nil for any other process.
func (s *Service) externalDeadStore(process *config.Process) (DeadLetterStore, error) {
	for _, a := range s.attachments {
		if a.DeadLetters == nil {
			continue
		}
		if store, err := a.DeadLetters(process); store != nil || err != nil {
			return store, err
		}
	}
	switch dead := process.DeadLetter; dead.Driver {
	case "", processes.DeadAuto, processes.DeadLogOnly:
		return nil, nil
	case processes.DeadRedisList:
		if dead.Transport == "" || dead.Transport == process.Transport {
			return nil, nil
		}
		return s.hostedDeadStore(process)
	default:
		return nil, core.Setupf("process %s: this program does not support dead_letter.driver: %s", process.Name, dead.Driver)
	}
}

func (s *Service) hostedDeadStore(process *config.Process) (DeadLetterStore, error) {
	place := process.DeadLetter.Transport
	driver, err := s.currentDriver(place)
	if err != nil {
		return nil, err
	}
	if host, ok := driver.(transport.DeadLetterHost); ok {
		sink, err := host.HostDeadLetters(s.Binding(process), process.DeadLetter.Prefix, func(n int, ids []string) {
			s.emit(&core.Event{Kind: core.EventDeadOverflow, Time: time.Now(), Process: process.Name, Transport: place, Queue: process.Queue, N: n, IDs: ids})
		})
		if err != nil {
			return nil, err
		}
		if store, ok := sink.(DeadLetterStore); ok {
			return store, nil
		}
	}
	return nil, core.Setupf("transport %s cannot keep the dead letters of process %s: name a redis transport", place, process.Name)
}
