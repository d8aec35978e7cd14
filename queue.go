package consumer

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/processes"
)

// RetryPolicy says how often and when a job is retried.
type RetryPolicy = core.RetryPolicy

// QueueConfig holds the settings of a queue. Zero fields have the defaults of consumer run.
type QueueConfig struct {
	// Concurrency is the number of jobs that a worker runs at once. The default is 16.
	Concurrency int
	// Retry defaults to 5 attempts with exponential backoff from 1 s. If only MaxAttempts
	// is set, the default backoff stays.
	Retry RetryPolicy
	// HandlerTimeout cancels a handler's context. The default is 2 min; negative means none.
	HandlerTimeout time.Duration
	// ShutdownTimeout is how long running jobs may take to finish once the context of
	// [Worker.Run] has ended. The default is 25 s.
	ShutdownTimeout time.Duration
	// Priorities enables the [Priority] option.
	Priorities bool
	// Ordering defaults to core.OrderingKey if the driver supports it, and otherwise to none.
	Ordering core.Ordering
	// MaxSize limits an encoded job, in bytes. The default is 16 MiB.
	MaxSize int
	// IdempotencyTTL is how long a job that has succeeded keeps others with its
	// [IdempotencyKey], or else its id, from running. The default is off.
	IdempotencyTTL time.Duration
	// RateLimit is off by default.
	RateLimit RateLimit
	// Accept names guarantees that the broker may weaken: delay, priority, order, retention.
	Accept []string
	// DriverOptions replace the driver's options for this queue, for example kafka.Options.
	DriverOptions any
}

// process translates the settings into a process on the given driver.
func (q QueueConfig) process(name string, driver core.Driver, logger *slog.Logger) *config.Process {
	spec := processes.DefaultSpec()
	spec.Name, spec.Queue, spec.Transport = name, name, driverTransport
	spec.Concurrency = cmp.Or(q.Concurrency, spec.Concurrency)
	spec.HandlerTimeout = cmp.Or(q.HandlerTimeout, spec.HandlerTimeout)
	spec.ShutdownTimeout = cmp.Or(q.ShutdownTimeout, spec.ShutdownTimeout)
	spec.MaxSize = cmp.Or(q.MaxSize, spec.MaxSize)
	spec.Accept, spec.Options = q.Accept, q.DriverOptions
	spec.Retry = q.retryPolicy()
	if q.Priorities {
		spec.Priority = core.PriorityLevels
	}
	probe := core.Binding{Process: name, Queue: name, Concurrency: spec.Concurrency, Ordering: spec.Ordering, Options: spec.Options, Logger: logger}
	if able, err := ops.DeclaredCapabilities(driver, probe); err == nil && able.OrderKey >= core.SupportEmulated {
		spec.Ordering = core.OrderingKey
	}
	spec.Ordering = cmp.Or(q.Ordering, spec.Ordering)
	return &config.Process{Spec: spec, Enabled: true, IdempotencyTTL: q.IdempotencyTTL, RateLimit: config.RateLimit(q.RateLimit)}
}

// retryPolicy keeps the zero policy, so that a client that was told nothing about retries
// writes no attempt limit into its jobs and the worker's policy applies.
func (q QueueConfig) retryPolicy() RetryPolicy {
	switch q.Retry {
	case RetryPolicy{}:
		return q.Retry
	case RetryPolicy{MaxAttempts: q.Retry.MaxAttempts}:
		policy := core.DefaultRetryPolicy()
		policy.MaxAttempts = q.Retry.MaxAttempts
		return policy
	}
	return q.Retry.WithDefaults()
}

func (q QueueConfig) validate() error {
	if q.Concurrency < 0 || q.MaxSize < 0 || q.ShutdownTimeout < 0 {
		return errors.New("the fields Concurrency, MaxSize and ShutdownTimeout must not be negative")
	}
	return q.Retry.WithDefaults().Validate()
}
