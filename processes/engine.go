package processes

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/maxsize"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// engine is the part of *core.Engine that a replica uses. child implements it too.
type engine interface {
	Run(ctx context.Context) error
	Abort()
	WindDown()
	Pause()
	Resume()
	SetConcurrency(n int)
	Status() core.Status
	Slots() int
	LongestRunning(n int) []snapshot.RunningJob
	Running() int
	Held() int
	Stuck() int
	Finished() int64
}

var _ engine = (*core.Engine)(nil)

// newEngine returns an in-process or child-process engine and its cleanup function.
func (r *replica) newEngine(ctx context.Context, recycler *recycler, watch core.Listener) (engine, func(), error) {
	p := r.process
	if p.spec.Isolation == supervision.IsolationOS {
		launch, err := p.child(p.spec, r.index)
		if err != nil {
			return nil, nil, err
		}
		return launch(r, recycler, watch), func() {}, nil
	}
	driver, err := p.driver()
	if err != nil {
		return nil, nil, err
	}
	port, err := driver.OpenPublisher(ctx, p.binding(r.index))
	if err != nil {
		return nil, nil, fmt.Errorf("open publisher: %w", err)
	}
	port = maxsize.Port(port, p.spec.Name, p.spec.MaxSize)
	extensions := p.extensions()
	publisher := core.NewPublisher(port, core.PublisherConfig{
		Format: p.spec.Format, Extensions: extensions, Listeners: p.host.opts.Listeners,
		Process: p.spec.Name, Transport: p.spec.Transport, Queue: p.spec.Queue,
	})
	sink, err := p.deadSink()
	if err != nil {
		r.closePublisher(publisher)
		return nil, nil, err
	}
	config := p.engineConfig(r, driver, publisher, sink, watch)
	config.Extensions = extensions
	engine, err := p.host.newEngine(config)
	if err != nil { // invalid configuration is permanent
		r.closePublisher(publisher)
		return nil, nil, &core.SetupError{Sentence: err.Error(), Err: err}
	}
	return engine, func() { r.closePublisher(publisher) }, nil
}

// closeTimeout bounds how long a publisher may take to close.
const closeTimeout = 2 * time.Second

func (r *replica) closePublisher(publisher *core.Publisher) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := publisher.Close(ctx); err != nil {
		r.logger.Warn("publisher.close_failed", "error", mask.URL(err.Error()))
	}
}

// engineConfig translates the spec into a replica's engine configuration.
func (p *process) engineConfig(r *replica, driver core.Driver, publisher *core.Publisher, sink core.DeadSink, watch core.Listener) core.EngineConfig {
	return core.EngineConfig{
		Transport: p.spec.Transport,
		Driver:    subscribingDriver{Driver: driver, subscription: &r.subscription},
		Binding:   p.binding(r.index),
		Handlers:  p.view,
		Publisher: publisher,

		Retry:      p.spec.Retry,
		RetryTypes: p.spec.RetryTypes,
		Timeout:    p.spec.HandlerTimeout,

		Grace:             p.spec.Grace,
		ShutdownTimeout:   p.spec.ShutdownTimeout,
		MaxCrashes:        p.spec.MaxCrashes,
		MaxDefers:         p.spec.MaxDefers,
		MaxStuck:          p.spec.MaxStuck,
		MaxSize:           p.spec.MaxSize,
		DefaultJobType:    p.spec.DefaultJobType,
		Format:            p.spec.Format,
		Decoder:           p.spec.Decoder,
		RetryUnregistered: p.spec.RetryUnregistered,
		SkipUnregistered:  p.spec.SkipUnregistered,
		FailUnregistered:  p.spec.FailUnregistered,
		IsSubscriber:      p.spec.IsSubscriber,
		IgnoreTypes:       p.spec.IgnoreTypes,
		HoldFailed:        p.spec.HoldFailed,

		DeadSink:  sink,
		Gate:      p.host.gate,
		Listeners: append([]core.Listener{watch}, p.host.opts.Listeners...),
		Logger:    p.host.opts.Logger.With("transport", p.spec.Transport, "replica", r.index), // the engine adds the process attribute
	}
}

func (p *process) binding(i int) core.Binding {
	return p.spec.Parser().Bind(core.Binding{
		Process:     p.spec.Name,
		Replica:     i,
		Queue:       p.spec.Queue,
		Concurrency: p.spec.Concurrency,
		Priority:    p.spec.Priority,
		Ordering:    p.spec.Ordering,
		RetryOrder:  p.spec.RetryOrder,
		FairBy:      p.spec.FairBy,
		OrderBy:     p.spec.OrderBy,
		DeadLetters: p.spec.DeadLetter.DeadLetterPolicy,
		Accept:      p.spec.Accept,
		Options:     p.spec.Options,
		Topics:      p.spec.Topics,
		Logger:      p.host.opts.Logger.With("process", p.spec.Name, "transport", p.spec.Transport, "replica", i),

		RetryOrderIsAssumed: p.spec.RetryOrderIsAssumed,
		StopOnOutage:        p.spec.StopOnOutage,
	})
}
