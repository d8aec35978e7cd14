package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// EngineConfig configures an Engine. A zero field selects its default.
type EngineConfig struct {
	Transport string // the endpoint's name, for records and logs
	Driver    Driver
	Binding   Binding // process, replica, queue, concurrency, …
	Handlers  *RegistryView
	Publisher *Publisher // returned by PublisherFrom; may be nil

	Retry      RetryPolicy   // zero = DefaultRetryPolicy
	RetryTypes []RetryRule   // per type; the best match wins by the registry's precedence
	Timeout    time.Duration // handler_timeout; 0 = no limit

	Grace             time.Duration // from a handler's cancellation until it counts as stuck; default 200ms
	ShutdownTimeout   time.Duration // time that a graceful shutdown gives running handlers; default 25s
	MaxCrashes        int           // default 5
	MaxDefers         int           // default 1000
	MaxStuck          int           // default 16
	MaxSize           int           // maximum body size in bytes; default 16 MiB
	Prefetch          int           // maximum deliveries beyond one per slot; default max(2 × concurrency, 1024), -1 = none
	Format            Format        // wire format; default FormatJob
	DefaultJobType    string        // job type for bodies that are not envelopes; "" = treat them as malformed
	RetryUnregistered bool          // defer jobs that have no handler instead of dead-lettering them

	DeadSink  DeadSink   // nil = the transport's dead-letter queue
	Gate      *Gate      // shared by all engines of the OS process; nil = its own
	Listeners []Listener // called in this order
	Logger    *slog.Logger

	Extensions []Extension // optional features; Publisher gets them through WithExtensions
}

// RetryRule is a retry policy for the types that match Pattern.
type RetryRule struct {
	Pattern string
	Policy  RetryPolicy
}

// NewEngine validates cfg, applies its defaults and returns an engine that is ready to Run.
func NewEngine(cfg EngineConfig) (*Engine, error) {
	switch {
	case cfg.Driver == nil:
		return nil, errors.New("engine needs a driver")
	case cfg.Handlers == nil:
		return nil, errors.New("engine needs handlers: Registry.View")
	case cfg.Binding.Queue == "":
		return nil, errors.New("engine needs a queue")
	case cfg.Format.check() != nil:
		return nil, cfg.Format.check()
	case cfg.Format == FormatDelayQueue && cfg.DefaultJobType != "":
		return nil, errors.New("a default job type cannot be used with format delayqueue")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Binding.Logger == nil {
		cfg.Binding.Logger = cfg.Logger
	}
	cfg.Retry = cfg.Retry.WithDefaults()
	if err := cfg.Retry.Validate(); err != nil {
		return nil, fmt.Errorf("retry policy: %w", err)
	}
	if cfg.Gate == nil {
		cfg.Gate = NewGate()
	}
	cfg.applyExtensions()
	setDefault(&cfg.Binding.Concurrency, 16)
	cfg.Binding.Concurrency = cfg.Handlers.limitConcurrency(cfg.Binding.Concurrency)
	cfg.Binding.BulkSize = cfg.Handlers.largestBulk()
	setDefault(&cfg.Binding.Priority, PriorityNone)
	setDefault(&cfg.Binding.Ordering, OrderingNone)
	setDefault(&cfg.Binding.Timeout, cfg.Timeout)
	setDefault(&cfg.Grace, 200*time.Millisecond)
	setDefault(&cfg.ShutdownTimeout, 25*time.Second)
	setDefault(&cfg.MaxCrashes, 5)
	setDefault(&cfg.MaxDefers, 1000)
	setDefault(&cfg.MaxStuck, 16)
	setDefault(&cfg.MaxSize, 16<<20)
	setDefault(&cfg.Prefetch, defaultPrefetch(cfg.Binding.Concurrency))

	e := &Engine{
		cfg: cfg,
		policy: Policy{
			Retry: cfg.Retry, MaxCrashes: cfg.MaxCrashes,
			MaxDefers: cfg.MaxDefers, RetryUnregistered: cfg.RetryUnregistered,
		},
		gate:     cfg.Gate,
		queue:    newTaskQueue(),
		aborting: make(chan struct{}), winding: make(chan struct{}), draining: make(chan struct{}),
		failing: make(chan struct{}), quit: make(chan struct{}),
		wake: make(chan struct{}, 1), idle: make(chan struct{}, 1), resized: make(chan struct{}, 1),
		sequencer: sequencer{open: map[orderingKey]*sequence{}}, slots: map[*worker]struct{}{},
	}
	for _, rule := range cfg.RetryTypes {
		retry := rule.Policy.WithDefaults()
		if err := errors.Join(retry.Validate(), e.policy.RetryFor(rule.Pattern, retry)); err != nil {
			return nil, fmt.Errorf("retry policy of %q: %w", rule.Pattern, err)
		}
	}
	values := context.Background()
	for _, x := range cfg.Extensions {
		if x.Context != nil {
			values = x.Context(values)
		}
		if x.Stage != nil {
			e.stages = append(e.stages, x.Stage)
		}
	}
	e.concurrency.Store(int64(cfg.Binding.Concurrency))
	e.admitter, e.batcher, e.completer.wake = newAdmitter(e), newBatcher(e), make(chan struct{}, 1)
	e.settle.init(e)
	e.handlerCtx, e.cancelHandlers = context.WithCancelCause(values)
	e.loss.parent = e.handlerCtx
	return e, nil
}

// setDefault sets *v to d when it is the zero value.
func setDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}
