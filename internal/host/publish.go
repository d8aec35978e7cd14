package host

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/maxsize"
)

// Publish stores new jobs in a process's queue, or sends them to a topic, and waits for the broker to confirm them. It
// returns nil if all are confirmed, and otherwise one error (or nil) per job.
// If one job exceeds max_size or fails CheckOptions, none is sent.
func (p *Publishers) Publish(ctx context.Context, process string, jobs []core.Outgoing) []error {
	return p.CreateBatch(ctx, process, jobs, func(ctx context.Context, jobs []core.Outgoing) []error {
		return p.Forward(ctx, process, jobs)
	})
}

// Forward is Publish for jobs that come from a store. It skips the publish middleware, which saw them
// before they were stored.
func (p *Publishers) Forward(ctx context.Context, process string, jobs []core.Outgoing) []error {
	if len(jobs) == 0 {
		return nil
	}
	entry, err := p.openPublisher(ctx, process)
	if err != nil {
		return slices.Repeat([]error{core.NotStored(err)}, len(jobs))
	}
	return entry.publisher.PublishBatch(ctx, jobs)
}

// Publisher returns a publisher for the new jobs of a process. It is valid until the next reload.
// Do not close it.
func (p *Publishers) Publisher(ctx context.Context, process string) (*core.Publisher, error) {
	entry, err := p.openPublisher(ctx, process)
	if err != nil {
		return nil, err
	}
	if !p.Intercepts() {
		return entry.publisher, nil
	}
	intercepted := func(core.PublishFunc) core.PublishFunc { return p.interceptor(process)(entry.publisher.PublishBatch) }
	return core.NewPublisher(entry.port, core.PublisherConfig{Extensions: []core.Extension{{Publish: intercepted}}}), nil
}

// Port returns the driver's side of Publisher, which applies no feature.
func (p *Publishers) Port(ctx context.Context, process string) (core.PublishPort, error) {
	entry, err := p.openPublisher(ctx, process)
	if err != nil {
		return nil, err
	}
	return entry.port, nil
}

func (p *Publishers) newPublisher(ctx context.Context, name string) (core.PublishPort, *core.Publisher, error) {
	if errs, _ := p.Config().Select([]string{name}); len(errs) > 0 {
		return nil, nil, &core.SetupError{Sentence: errs.Error(), Err: errs}
	}
	if topic := p.Config().Topic(name); topic != nil {
		return p.newTopicPublisher(ctx, topic)
	}
	process, driver, err := p.connections.Resolve(name)
	if err != nil {
		return nil, nil, err
	}
	port, err := driver.OpenPublisher(ctx, p.Binding(process))
	if err != nil {
		p.notePublish(name, err)
		return nil, nil, err
	}
	if err := p.VerifyProducer(ctx); err != nil {
		closeQuietly(port)
		return nil, nil, err
	}
	publisher := p.PublisherThrough(process, p.watch(port, process), p.features.Extensions(process), p.features.emit)
	return port, publisher, nil
}

// PublisherThrough returns a publisher on a port that stays the caller's. It has the format and checks
// of a process, and the given extensions.
func (p *Publishers) PublisherThrough(process *config.Process, port core.PublishPort, extensions []core.Extension, listeners ...core.Listener) *core.Publisher {
	extensions = slices.Insert(extensions, 0, core.Extension{Publish: p.checkJobs(process)})
	return core.NewPublisher(LimitSize(port, process), core.PublisherConfig{
		Format: process.Format, Extensions: extensions, Listeners: listeners,
		Process: process.Name, Transport: process.Transport, Queue: process.Queue,
	})
}

// InserterOf returns the driver of a process whose queue is a table, or nil. It opens no other driver.
func (c *Connections) InserterOf(process *config.Process) brokerops.Inserter {
	inserter, _ := c.OpenInserter(process) // the driver's users report the error
	return inserter
}

// OpenInserter is InserterOf for a caller that must not take an error for a queue of another kind.
func (c *Connections) OpenInserter(process *config.Process) (brokerops.Inserter, error) {
	given := c.given[process.Transport]
	_, isTable := given.(brokerops.Inserter)
	if !process.Traits.HostsTables && !isTable {
		return nil, nil
	}
	driver, err := c.CurrentDriver(process.Transport)
	inserter, _ := driver.(brokerops.Inserter)
	return inserter, err
}

// RetryPolicy returns the retry rules of a process, including those for single types.
func RetryPolicy(process *config.Process) (*core.Policy, error) {
	policy := &core.Policy{Retry: process.Retry.WithDefaults()}
	for _, rule := range process.RetryTypes {
		if err := policy.RetryFor(rule.Pattern, rule.Policy); err != nil {
			return nil, core.Setupf("process %s: %s", process.Name, err)
		}
	}
	return policy, nil
}

// LimitSize makes port refuse jobs above the max_size of process.
func LimitSize(port core.PublishPort, process *config.Process) core.PublishPort {
	return maxsize.Port(port, process.Name, process.MaxSize)
}
