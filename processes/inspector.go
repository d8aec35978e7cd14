package processes

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

// Inspector gives Go programs the queue operations of the CLI: statistics, pausing and dead
// letters. It runs no jobs and is safe for concurrent use.
//
// An Inspector from cli.OpenInspector runs the same code as the commands: its statistics leave out
// cancelled jobs, and a replay updates the jobs' records. One that is built from specs and drivers
// knows only the broker.
type Inspector struct{ m *Manager }

// NewInspector returns an Inspector for processes that run elsewhere. It needs only Endpoints,
// Drivers and DeadSink in opts, connects on first use, and returns the same errors as New.
func NewInspector(specs []Spec, opts Options) (*Inspector, error) {
	var plain []Spec
	for _, s := range specs {
		// This program need not have the handlers or support child processes.
		s.Types = nil
		s.Isolation = IsolationGoroutine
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

// Inspector returns an Inspector that shares the manager's connections. It is unusable after
// Run returns.
func (m *Manager) Inspector() *Inspector { return &Inspector{m} }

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

// DeadLetters opens a process's dead-letter store. Use deadletter.Select to query it.
func (i *Inspector) DeadLetters(ctx context.Context, process string) (deadletter.Store, error) {
	operations, err := i.operationsOn(process)
	if err != nil {
		return nil, err
	}
	return operations.DeadLetters(ctx, process)
}

// Replay publishes the dead letters of process from to the queue of process to, and removes
// each once it is confirmed; see deadletter.Replay. o.Format defaults to the format of the
// target process.
func (i *Inspector) Replay(ctx context.Context, from, to string, f deadletter.Filter, o deadletter.ReplayOptions) (deadletter.Report, error) {
	operations, err := i.operationsOn(from, to)
	if err != nil {
		return deadletter.Report{}, err
	}
	return operations.Replay(ctx, from, to, f, o)
}

// operationsOn checks that the processes exist and returns the operations to use.
func (i *Inspector) operationsOn(processes ...string) (QueueOperations, error) {
	for _, name := range processes {
		if _, err := i.m.find(name); err != nil {
			return nil, err
		}
	}
	if operations, ok := i.m.opts.Resources.(QueueOperations); ok {
		return operations, nil
	}
	return driverOperations{i.m}, nil
}

// Close closes the connections of an Inspector created by NewInspector.
func (i *Inspector) Close() { i.m.drivers.close(i.m.opts.Logger) }
