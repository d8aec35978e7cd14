package app

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
)

// RegisterHandlers adds Options.Handlers to a copy of Options.Registry.
func (p *Program) RegisterHandlers() error {
	if p.Opts.Handlers == nil && p.Opts.Alongside == nil {
		return nil
	}
	registry := core.NewRegistry()
	if p.Opts.Registry != nil {
		registry = p.Opts.Registry.Clone()
	}
	worker := new(consumer.Worker)
	p.handlers = handlers.Attach(worker, registry)
	p.Opts.Registry = registry
	if p.Opts.Handlers != nil {
		p.Opts.Handlers(worker)
	}
	p.handlers.Seal()
	if err := p.handlers.Err(); err != nil {
		return &ExitError{ExitConfig, err}
	}
	return nil
}

// StartAlongside starts Options.Alongside, whose error calls stop. wait calls stop too, and returns that error.
func (p *Program) StartAlongside(ctx context.Context, stop func()) (wait func() error) {
	if p.Opts.Alongside == nil {
		return func() error { return nil }
	}
	worker := new(consumer.Worker)
	handlers.Share(worker, p.handlers)
	result := make(chan error, 1)
	go func() {
		err := p.Opts.Alongside(ctx, worker.Client())
		if errors.Is(err, ctx.Err()) { // It has only reported the shutdown.
			err = nil
		}
		if err != nil {
			stop()
		}
		result <- err
	}()
	return func() error {
		stop()
		return <-result
	}
}
