package processes

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Inspector gives Go programs the queue operations of the CLI: statistics, pausing and reading dead
// letters. It runs no jobs and is safe for concurrent use.
//
// An Inspector from cli.OpenInspector runs the same code as the commands: its statistics leave out
// cancelled jobs. One that is built from specs and drivers
// knows only the broker.
type Inspector struct{ m *Manager }

// NewInspector returns an Inspector for processes that run elsewhere. It needs only Endpoints,
// Drivers and DeadSink in opts, connects on first use, and returns the same errors as New.
func NewInspector(specs []Spec, opts Options) (*Inspector, error) {
	var plain []Spec
	for _, s := range specs {
		// This program need not have the handlers or support child processes.
		s.Types = nil
		s.Isolation = supervision.IsolationGoroutine
		s.MemoryLimit = 0
		s.Recycle = Recycle{}
		plain = append(plain, s)
	}
	m, err := New(plain, opts)
	if err != nil {
		return nil, err
	}
	return &Inspector{m}, nil
}

// Processes returns the specs with defaults applied.
func (i *Inspector) Processes() []Spec {
	var specs []Spec
	for _, p := range i.m.current() {
		specs = append(specs, p.spec)
	}
	return specs
}

// Stats returns the statistics of a process's queue.
func (i *Inspector) Stats(ctx context.Context, process string) (core.QueueStats, error) {
	operations, err := i.operationsOn(process)
	if err != nil {
		return core.QueueStats{}, err
	}
	return operations.Stats(ctx, process)
}

// Pause pauses a process on all hosts. It returns errors.ErrUnsupported if neither its broker nor
// a state store can keep the pause.
func (i *Inspector) Pause(ctx context.Context, process string) error {
	return i.setPaused(ctx, process, true)
}

// Resume undoes Pause.
func (i *Inspector) Resume(ctx context.Context, process string) error {
	return i.setPaused(ctx, process, false)
}

func (i *Inspector) setPaused(ctx context.Context, process string, paused bool) error {
	operations, err := i.operationsOn(process)
	if err != nil {
		return err
	}
	return operations.SetPaused(ctx, process, paused)
}

// DeadLetters opens a process's dead-letter store.
func (i *Inspector) DeadLetters(ctx context.Context, process string) (deadletter.Store, error) {
	operations, err := i.operationsOn(process)
	if err != nil {
		return nil, err
	}
	return operations.DeadLetters(ctx, process)
}

// operationsOn checks that the process exists and returns the operations to use.
func (i *Inspector) operationsOn(process string) (queueOperations, error) {
	if _, err := i.m.find(process); err != nil {
		return nil, err
	}
	if operations, ok := i.m.opts.Resources.(queueOperations); ok {
		return operations, nil
	}
	return driverOperations{i.m}, nil
}

// Close closes the connections.
func (i *Inspector) Close() { i.m.drivers.close(i.m.opts.Logger) }
