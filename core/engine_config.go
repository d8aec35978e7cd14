package core

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
)

// EngineConfig configures an Engine. A zero field selects its default.
type EngineConfig struct {
	Transport string // the endpoint's name, for records and logs
	Driver    Driver
	Binding   Binding // process, replica, queue, concurrency, …
	Handlers  *RegistryView
	Publisher *Publisher // returned by PublisherFrom; may be nil

	Retry RetryPolicy // zero = DefaultRetryPolicy
	// RetryTypes replaces Retry for some job types. The best match wins, by the registry's precedence.
	RetryTypes []RetryRule
	Timeout    time.Duration // handler_timeout; 0 = no limit

	Grace           time.Duration // time from a handler's cancellation until it counts as stuck; default 200ms
	ShutdownTimeout time.Duration // time that a graceful shutdown gives running handlers; default 25s
	MaxCrashes      int           // default 5
	MaxDefers       int           // default 1000
	MaxStuck        int           // default 16
	MaxSize         int           // maximum body size in bytes; default 16 MiB
	Prefetch        int           // maximum deliveries beyond one per slot; default max(2 × concurrency, 1024), -1 = none
	Format          Format        // wire format; default FormatJob
	Decoder         Decoder       // reads other programs' messages; nil = the queue holds envelopes
	DefaultJobType  string        // job type for messages that name none; "" = treat them as malformed

	// By default, a job that has no handler or does not fit it is deferred as often as a failing one is retried,
	// unless it would block its key. At most one of these changes that.
	RetryUnregistered bool // defer it up to MaxDefers times, also if it blocks its key
	FailUnregistered  bool // dead-letter it at once
	SkipUnregistered  bool // discard it if it has no handler

	// IsSubscriber means that other teams publish to the queue, and may add a type at any time. A job without a handler then
	// waits as long as under DefaultRetryPolicy, and for about an hour if it blocks its key.
	IsSubscriber bool
	// IgnoreTypes are the job types or patterns that are discarded without running, whichever handlers there are.
	IgnoreTypes []string

	// HoldFailed keeps a job that would become a dead letter first in its key, until an operator retries or cancels it.
	// It needs RetryStrict, and an extension with Stage.Resumed.
	HoldFailed bool

	DeadSink  DeadSink          // nil = the transport's dead-letter queue
	Gate      *suspectgate.Gate // shared by all engines of the OS process; nil = its own
	Listeners []Listener        // called in this order
	Logger    *slog.Logger

	Extensions []Extension // optional features; Publisher gets them through WithExtensions
}

// RetryRule is a retry policy for the types that match Pattern.
type RetryRule struct {
	Pattern string
	Policy  RetryPolicy
}

// settings is a valid config with its defaults. It never changes, so all parts of an engine share it.
type settings struct {
	EngineConfig
	policy Policy
	parser Parser
	// checkpoints is nil if no extension has a store for them.
	checkpoints CheckpointStore
	witness     jobrun.CrashWitness        // nil if no extension has one
	report      func(FinalFailure, func()) // nil if no extension has Report
	gate        *suspectgate.Member
	warnings    *warn.Log
}

func newSettings(cfg EngineConfig) (*settings, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg.applyDefaults()
	cfg.applyExtensions()
	if err := cfg.Retry.Validate(); err != nil {
		return nil, fmt.Errorf("retry policy: %w", err)
	}
	policy := Policy{
		Retry: cfg.Retry, MaxCrashes: cfg.MaxCrashes, MaxDefers: cfg.MaxDefers, isSubscriber: cfg.IsSubscriber,
		RetryUnregistered: cfg.RetryUnregistered, SkipUnregistered: cfg.SkipUnregistered, FailUnregistered: cfg.FailUnregistered,
	}
	for _, rule := range cfg.RetryTypes {
		retry := rule.Policy.WithDefaults()
		err := errors.Join(retry.Validate(), policy.RetryFor(rule.Pattern, retry))
		if err != nil {
			return nil, fmt.Errorf("retry policy of %q: %w", rule.Pattern, err)
		}
	}
	if err := policy.RetryAsRegistered(cfg.Handlers); err != nil {
		return nil, err
	}
	parser := Parser{Queue: cfg.Binding.Queue, Format: cfg.Format, Decoder: cfg.Decoder, DefaultJobType: cfg.DefaultJobType, MaxSize: cfg.MaxSize}
	cfg.Binding = parser.Bind(cfg.Binding)
	s := &settings{EngineConfig: cfg, policy: policy, parser: parser, gate: cfg.Gate.NewMember()}
	s.warnings = warn.New(cfg.Logger.With("process", cfg.Binding.Process))
	for _, x := range cfg.Extensions {
		if s.checkpoints == nil {
			s.checkpoints = x.Checkpoints
		}
		if s.report == nil {
			s.report = x.Report
		}
		if s.witness == nil {
			s.witness = x.Witness
		}
	}
	return s, nil
}

func (cfg *EngineConfig) validate() error {
	switch {
	case cfg.Driver == nil:
		return errors.New("engine needs a driver")
	case cfg.Handlers == nil:
		return errors.New("engine needs handlers: Registry.View")
	case cfg.Binding.Queue == "":
		return errors.New("engine needs a queue")
	case cfg.Format == FormatDelayQueue && cfg.DefaultJobType != "":
		return errors.New("a default job type cannot be used with format delayqueue")
	case cfg.Format == FormatDelayQueue && cfg.Decoder != nil:
		return errors.New("a decoder cannot be used with format delayqueue")
	case cfg.RetryUnregistered && cfg.SkipUnregistered, cfg.FailUnregistered && (cfg.RetryUnregistered || cfg.SkipUnregistered):
		return errors.New("unregistered jobs can be only one of retried, failed and skipped")
	case cfg.HoldFailed && !slices.ContainsFunc(cfg.Extensions, resumesJobs):
		return SetupKeyf("tracking", "process %s: retry_order: hold needs tracking, through which a held job is retried or cancelled; turn that on, or use strict", cfg.Binding.Process)
	}
	return cfg.Format.check()
}

func resumesJobs(x Extension) bool { return x.Stage != nil && x.Stage.Resumed != nil }

func (cfg *EngineConfig) applyDefaults() {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Binding.Logger = cmp.Or(cfg.Binding.Logger, cfg.Logger)
	cfg.Gate = cmp.Or(cfg.Gate, suspectgate.New())
	cfg.Retry = cfg.Retry.WithDefaults()
	cfg.Binding.Concurrency = cmp.Or(cfg.Binding.Concurrency, 16)
	cfg.Binding.Concurrency = cfg.Handlers.limitConcurrency(cfg.Binding.Concurrency)
	cfg.Binding.BulkSize = cfg.Handlers.largestBulk().Size
	cfg.Binding.Priority = cmp.Or(cfg.Binding.Priority, PriorityNone)
	cfg.Binding.Ordering = cmp.Or(cfg.Binding.Ordering, OrderingNone)
	cfg.Binding.Timeout = cmp.Or(cfg.Binding.Timeout, cfg.Timeout)
	cfg.Grace = cmp.Or(cfg.Grace, 200*time.Millisecond)
	cfg.ShutdownTimeout = cmp.Or(cfg.ShutdownTimeout, 25*time.Second)
	cfg.MaxCrashes = cmp.Or(cfg.MaxCrashes, 5)
	cfg.MaxDefers = cmp.Or(cfg.MaxDefers, 1000)
	cfg.MaxStuck = cmp.Or(cfg.MaxStuck, 16)
	cfg.MaxSize = cmp.Or(cfg.MaxSize, 16<<20)
	cfg.Prefetch = cmp.Or(cfg.Prefetch, flow.DefaultPrefetch(cfg.Binding.Concurrency))
}

// attemptLimit is the lower of the job's own limit and that of its retry policy.
func (s *settings) attemptLimit(job *Job) int { return s.policy.retryFor(job.Type).Attempts(job) }

// timeLimit is 0 for a job without one.
func (s *settings) timeLimit(job *Job) time.Duration {
	return cmp.Or(job.Meta.Timeout(), max(s.Timeout, 0))
}

// logPanic logs a recovered panic of an extension or a listener.
func (s *settings) logPanic(message string, value any) {
	s.Logger.Error(message, "process", s.Binding.Process, "panic", fmt.Sprint(value), "stack", string(debug.Stack()))
}
