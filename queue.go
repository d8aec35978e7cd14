package consumer

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/processes"
)

// The values of QueueConfig.Ordering.
const (
	OrderingNone      = core.OrderingNone
	OrderingKey       = core.OrderingKey
	OrderingPartition = core.OrderingPartition
	OrderingQueue     = core.OrderingQueue
)

// The values of QueueConfig.RetryOrder.
const (
	RetryRelaxed = core.RetryRelaxed
	RetryStrict  = core.RetryStrict
	RetryHold    = keyqueue.RetryHold
)

// The values of QueueConfig.Format.
const (
	FormatJob        = core.FormatJob
	FormatDelayQueue = core.FormatDelayQueue
)

// Decoder turns the messages of other programs into jobs. Package format has ready ones.
type Decoder = core.Decoder

// Mapping takes the fields of a job from the parts of a message.
type Mapping = format.Mapping

// Origin is the message that a job was decoded from.
type Origin = core.Origin

// OriginFrom returns the original message of the running job. It returns nil for a job that was published
// as an envelope, and outside a handler.
func OriginFrom(ctx context.Context) *Origin {
	job := core.DeliveredJob(ctx)
	if job == nil {
		return nil
	}
	return job.Origin()
}

// Restart is the backoff for restarting a crashed replica.
type Restart = processes.Restart

// Recycle restarts a replica gracefully after a number of jobs or a time. Zero means never.
type Recycle struct {
	Jobs  int
	After time.Duration
}

// QueueConfig holds the settings of a queue. Zero fields have the defaults of consumer run.
type QueueConfig struct {
	// Concurrency is the number of jobs that each replica runs at once. The default is 16.
	Concurrency int
	// Retry defaults to 25 attempts over more than two days. See [RetryPolicy].
	Retry RetryPolicy
	// HandlerTimeout cancels a handler's context. The default is 2 min; negative means none.
	HandlerTimeout time.Duration
	// ShutdownTimeout is how long running jobs may take to finish once the context of
	// [Worker.Run] has ended. The default is 25 s.
	ShutdownTimeout time.Duration
	// BacklogWarning is how long a job may wait to start before [Client.Status] reports it. The
	// default is 5 min; negative means never.
	BacklogWarning time.Duration
	// Priorities enables the [Priority] option.
	Priorities bool
	// Ordering defaults to [OrderingKey] on Kafka, and to none on PostgreSQL, Redis and RabbitMQ.
	Ordering core.Ordering
	// OrderBy takes the key of [OrderingKey] from the job, as in "payload.accountId", "meta.tenantId" or "type". A job
	// without that value keeps its [Key]. It needs PostgreSQL or Redis.
	OrderBy string
	// RetryOrder defaults to [RetryStrict]: the later jobs of a [Key] wait for its retry. With [RetryRelaxed] they overtake it,
	// which is the default for other programs' Kafka records unless Ordering is set, and which [OrderingQueue] requires.
	// With [RetryHold] they also wait for a job that has failed for good, until it is retried or cancelled. That needs tracking.
	RetryOrder core.RetryOrder
	// FairBy lets the job types ("type") or the values of a key ("meta.tenantId", "payload.tenant.id") take turns. It
	// needs PostgreSQL or Redis, and is off by default.
	FairBy string
	// MaxSize limits an encoded job, in bytes. The default is 16 MiB.
	MaxSize int
	// IdempotencyTTL is how long a job that has succeeded keeps others with its [IdempotencyKey], or else
	// its id, from running. By default only such a key counts, for 24 h.
	IdempotencyTTL time.Duration
	// RateLimit is off by default.
	RateLimit RateLimit
	// ConcurrencyLimit is off by default.
	ConcurrencyLimit ConcurrencyLimit
	// CircuitBreaker is off by default.
	CircuitBreaker *CircuitBreaker
	// Accept names guarantees that the broker may weaken: delay, priority, order, retention, fanout.
	Accept []string
	// DriverOptions replace the driver's options for this queue, for example kafka.Options.
	DriverOptions any

	// Types limits the queue to these job types or patterns. The default is every handler.
	Types []string
	// IgnoreTypes are the job types or patterns to discard without running them, such as the events of a topic that this
	// subscriber does not want.
	IgnoreTypes []string
	// RetryTypes holds retry policies by job type or pattern. Zero fields come from Retry.
	RetryTypes map[string]RetryPolicy
	// By default, a job that has no handler or does not fit it waits for a deploy until its retries would end.
	// RetryUnregistered defers it up to MaxDefers times instead, and FailUnregistered makes it a dead letter at once.
	RetryUnregistered, FailUnregistered bool
	// StopOnOutage makes a worker that cannot reach the broker cancel its running jobs before another worker can
	// get them. By default it cancels only ordered jobs.
	StopOnOutage bool
	// MaxCrashes is how often a job may crash its worker before it is dead-lettered. The default is 5.
	MaxCrashes int
	// MaxDefers is how often a job may be deferred without using an attempt. The default is 1,000.
	MaxDefers int
	// MaxStuck is the number of handlers that may ignore their timeout. The default is 16.
	MaxStuck int
	// DeadLetter defaults to keeping every dead letter at the queue's broker.
	DeadLetter DeadLetterConfig
	// DefaultJobType is the type of messages that name none. By default they are dead-lettered.
	DefaultJobType string
	// Format is the wire format of envelopes. The default is [FormatJob].
	Format core.Format
	// Decoder reads the messages of other programs, for example cloudevents.Decoder(). With a Mapping,
	// the default is format.Raw().
	Decoder Decoder
	// Mapping takes the type, id and meta of such a message from its headers, key, route or body.
	Mapping *Mapping
	// SkipUnregistered discards and counts the jobs for which no worker has a handler.
	SkipUnregistered bool
	// LogSuccess logs successful jobs at info level instead of debug.
	LogSuccess bool
	// UniqueWindow applies to jobs with a meta.uniqueKey but no window. The default is 1 h.
	UniqueWindow time.Duration
	// UniqueUntilFinished frees a unique key when its job has finished, unless the job has meta.uniqueUntil.
	UniqueUntilFinished bool
	// DebounceWait and DebounceMaxWait apply to jobs with a meta.debounceKey but no times of their own.
	// The default maximum is ten quiet periods.
	DebounceWait, DebounceMaxWait time.Duration
	// Replicas is the number of independent consumers in one worker. The default is 1.
	Replicas int
	// Restart defaults to delays from 200 ms to 5 s and a limit of 5 consecutive crashes.
	Restart Restart
	// Recycle is off by default.
	Recycle Recycle
}

// newProcess translates the settings into a process on the given driver.
func newProcess(q QueueConfig, name string, driver core.Driver, logger *slog.Logger) *config.Process {
	spec := q.spec(name)
	probe := core.Binding{Process: name, Queue: name, Concurrency: spec.Concurrency, Ordering: spec.Ordering, Options: spec.Options, Logger: logger}
	able, err := describe.DeclaredCapabilities(driver, probe)
	ordersAtNoCost := err == nil && able.OrderKey >= core.SupportEmulated && !able.Keyed
	if ordersAtNoCost && q.FairBy == "" {
		spec.Ordering = core.OrderingKey
	}
	spec.SetOrder(q.Ordering, q.RetryOrder)
	return &config.Process{
		Spec: spec, Enabled: true, IdempotencyTTL: q.IdempotencyTTL, RateLimit: q.rateLimit(),
		UniqueWindow: cmp.Or(q.UniqueWindow, config.DefaultUniqueWindow), UniqueUntilFinished: q.UniqueUntilFinished,
		Debounce:         config.Debounce{Wait: q.DebounceWait, MaxWait: q.DebounceMaxWait},
		ConcurrencyLimit: config.ConcurrencyLimit(q.ConcurrencyLimit), CircuitBreaker: q.CircuitBreaker.settings(),
		BacklogWarning: max(cmp.Or(q.BacklogWarning, config.DefaultBacklogWarning), 0),
	}
}

func (q QueueConfig) spec(name string) processes.Spec {
	spec := processes.DefaultSpec()
	spec.Name = name
	spec.Queue = name
	spec.Transport = driverTransport
	spec.Replicas = cmp.Or(q.Replicas, spec.Replicas)
	spec.Concurrency = cmp.Or(q.Concurrency, spec.Concurrency)
	spec.HandlerTimeout = cmp.Or(q.HandlerTimeout, spec.HandlerTimeout)
	spec.ShutdownTimeout = cmp.Or(q.ShutdownTimeout, spec.ShutdownTimeout)
	spec.MaxCrashes = cmp.Or(q.MaxCrashes, spec.MaxCrashes)
	spec.MaxDefers = cmp.Or(q.MaxDefers, spec.MaxDefers)
	spec.MaxStuck = cmp.Or(q.MaxStuck, spec.MaxStuck)
	spec.MaxSize = cmp.Or(q.MaxSize, spec.MaxSize)
	spec.Format = cmp.Or(q.Format, spec.Format)
	spec.Restart.Initial = cmp.Or(q.Restart.Initial, spec.Restart.Initial)
	spec.Restart.Max = cmp.Or(q.Restart.Max, spec.Restart.Max)
	spec.Restart.Limit = cmp.Or(q.Restart.Limit, spec.Restart.Limit)
	spec.Recycle = processes.Recycle{Jobs: q.Recycle.Jobs, After: q.Recycle.After}
	spec.Types = q.Types
	spec.IgnoreTypes = q.IgnoreTypes
	spec.FairBy = q.FairBy
	spec.OrderBy = q.OrderBy
	spec.StopOnOutage = q.StopOnOutage
	spec.DefaultJobType = q.DefaultJobType
	spec.RetryUnregistered = q.RetryUnregistered
	spec.SkipUnregistered = q.SkipUnregistered
	spec.FailUnregistered = q.FailUnregistered
	spec.Decoder, _ = q.decoder() // validateQueue reports the error
	spec.Accept = q.Accept
	spec.Options = q.DriverOptions
	spec.LogSuccess = q.LogSuccess
	spec.Retry = q.retryPolicy()
	spec.RetryTypes = q.retryRules()
	spec.DeadLetter = q.DeadLetter.spec(name)
	if q.Priorities {
		spec.Priority = core.PriorityLevels
	}
	return spec
}

// decoder returns nil for a queue of envelopes.
func (q QueueConfig) decoder() (Decoder, error) {
	if q.Decoder == nil && q.Mapping == nil {
		return nil, nil
	}
	return cmp.Or(q.Mapping, &Mapping{}).Decoder(q.Decoder, q.DefaultJobType)
}

func (q QueueConfig) rateLimit() config.RateLimit {
	limit := config.RateLimit{Limit: q.RateLimit.Limit, Per: q.RateLimit.Per, Burst: q.RateLimit.Burst, By: q.RateLimit.By}
	if limit != (config.RateLimit{}) {
		limit.Per = cmp.Or(limit.Per, time.Second)
		limit.Burst = cmp.Or(limit.Burst, 1)
	}
	return limit
}
