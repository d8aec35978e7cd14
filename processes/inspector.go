package processes

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Inspector gives Go programs the queue operations of the CLI: statistics, pausing and reading dead
// letters. It runs no jobs and is safe for concurrent use.
//
// cli.OpenInspector returns one. It runs the same code as the commands, so its statistics leave out cancelled jobs.
type Inspector struct {
	specs      []Spec
	operations queueOperations
}

// queueOperations serve the methods of an Inspector.
type queueOperations interface {
	Stats(ctx context.Context, process string) (core.QueueStats, error)
	SetPaused(ctx context.Context, process string, paused bool) error
	DeadLetters(ctx context.Context, process string) (deadletter.Store, error)
	Close()
}

// NewInspector returns an Inspector for processes that run elsewhere.
func NewInspector(specs []Spec, operations queueOperations) *Inspector {
	return &Inspector{specs: slicex.Map(specs, Spec.withDefaults), operations: operations}
}

// Processes returns the specs with defaults applied.
func (i *Inspector) Processes() []Spec { return slices.Clone(i.specs) }

// Stats returns the statistics of a process's queue.
func (i *Inspector) Stats(ctx context.Context, process string) (core.QueueStats, error) {
	if err := i.checkName(process); err != nil {
		return core.QueueStats{}, err
	}
	return i.operations.Stats(ctx, process)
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
	if err := i.checkName(process); err != nil {
		return err
	}
	return i.operations.SetPaused(ctx, process, paused)
}

// DeadLetters opens a process's dead-letter store.
func (i *Inspector) DeadLetters(ctx context.Context, process string) (deadletter.Store, error) {
	if err := i.checkName(process); err != nil {
		return nil, err
	}
	return i.operations.DeadLetters(ctx, process)
}

func (i *Inspector) checkName(process string) error {
	if !slices.ContainsFunc(i.specs, func(s Spec) bool { return s.Name == process }) {
		return &supervision.UnknownProcessError{Name: process}
	}
	return nil
}

// Close closes the connections.
func (i *Inspector) Close() { i.operations.Close() }
