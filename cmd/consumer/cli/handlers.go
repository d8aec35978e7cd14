package cli

import (
	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/handlers"
	"github.com/goconsumer/consumer/internal/host"
)

// registerHandlers adds Options.Handlers to a copy of Options.Registry.
func (p *program) registerHandlers() error {
	if p.opts.Handlers == nil {
		return nil
	}
	registry := core.NewRegistry()
	if p.opts.Registry != nil {
		registry = p.opts.Registry.Clone()
	}
	worker := new(consumer.Worker)
	p.handlers = handlers.Attach(worker, registry)
	p.opts.Registry = registry
	p.opts.Handlers(worker)
	p.handlers.Seal()
	if err := p.handlers.Err(); err != nil {
		return &exitError{ExitConfig, err}
	}
	return nil
}

// handlersFeature gives the Worker of Options.Handlers its client.
func (p *program) handlersFeature(service *host.Service) (host.Attachment, error) {
	if p.handlers == nil {
		return host.Attachment{}, nil
	}
	return p.handlers.Feature(service)
}
