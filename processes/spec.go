package processes

import (
	"cmp"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Spec configures a named consumer: its queue, transport, job types and policies. Zero fields
// take their defaults.
type Spec struct {
	Name      string   // letters, digits, dot, underscore, hyphen; at most 120
	Transport string   // the name of an Endpoint
	Queue     string   // list, queue or topic
	Types     []string // job type patterns; nil = all registered types

	IgnoreTypes  []string       `json:",omitempty"` // see core.EngineConfig
	IsSubscriber bool           `json:",omitempty"` // see core.EngineConfig
	Topics       []core.Binding `json:"-"`          // see core.Binding

	Replicas    int // number of engines; default 1
	Concurrency int // concurrent handlers per replica; default 16
	Priority    core.PriorityMode
	Ordering    core.Ordering
	RetryOrder  core.RetryOrder
	FairBy      string // see core.Binding
	OrderBy     string // see core.Binding
	HoldFailed  bool   // see core.EngineConfig

	RetryOrderIsAssumed bool // see core.Binding
	StopOnOutage        bool // see core.Binding

	Retry           core.RetryPolicy
	RetryTypes      []core.RetryRule
	HandlerTimeout  time.Duration // default 120s; negative = none
	Grace           time.Duration // time from cancellation until a handler counts as stuck; default 200ms
	ShutdownTimeout time.Duration // time limit of a graceful shutdown; default 25s

	MaxCrashes        int // default 5
	MaxDefers         int // default 1000
	MaxStuck          int // default 16
	MaxSize           int // maximum body size in bytes; default 16 MiB
	DefaultJobType    string
	Format            core.Format // wire format; default core.FormatJob
	RetryUnregistered bool
	LogSuccess        bool     // log job.done at info level instead of debug
	Accept            []string // guarantees that may be weakened: delay, priority, order, retention, fanout

	// Decoder reads other programs' messages; nil = the queue holds envelopes. Reload does not compare
	// decoders, so a new one needs a new Revision.
	Decoder          core.Decoder `json:"-"`
	SkipUnregistered bool         // discard jobs that have no handler
	FailUnregistered bool         // dead-letter them at once

	DeadLetter DeadLetter
	Restart    Restart
	Options    any // driver-specific options; nil = the driver's defaults

	Isolation   supervision.Isolation // "goroutine", the default, or "os" for a child process per replica
	MemoryLimit int64                 // resident bytes above which a child is killed and restarted; 0 = no limit; needs supervision.IsolationOS
	Recycle     Recycle

	// Revision fingerprints dependencies outside the Spec, such as handlers. Reload restarts a
	// process whose Revision changed.
	Revision string
}

// Parser returns what turns the process's messages into jobs.
func (s Spec) Parser() core.Parser {
	return core.Parser{Queue: s.Queue, Format: s.Format, Decoder: s.Decoder, DefaultJobType: s.DefaultJobType, MaxSize: s.MaxSize}
}

// Recycle sets limits for handlers that leak. At a limit, the replica stops fetching, finishes
// its running jobs and restarts. This does not count as a crash. Zero disables a limit.
type Recycle struct {
	Jobs   int           // finished jobs; running jobs may exceed it
	Memory int64         // resident bytes of the child process; needs supervision.IsolationOS
	After  time.Duration // uptime, plus up to 10% jitter to stagger the replicas
}

// DeadLetter is a process's dead-letter policy.
type DeadLetter struct {
	Driver    supervision.DeadDriver // "auto", the default, "redis_list" or "log_only"
	Transport string                 // redis_list: the Endpoint that has the list; "" = the process's own
	Prefix    string                 // key prefix of a Redis list; default job:dead:
	core.DeadLetterPolicy
}

// Restart is the restart policy for crashed replicas. An unreachable broker is retried
// indefinitely and does not count towards Limit.
type Restart struct {
	Initial time.Duration // initial backoff; default 200ms
	Max     time.Duration // maximum backoff; default 5s
	// Limit is the number of consecutive crashes allowed before the process fails. An uptime
	// of Max (at least 10s) resets the count. The crash of a child that was running or had
	// finished jobs does not count, because max_crashes handles poison jobs.
	Limit int // default 5; negative = no limit
}

// Endpoint is a named broker address. It is comparable. It contains secrets: never print it,
// and print its URLs only through mask.URL.
type Endpoint struct {
	Name string
	URL  string
	TLS  TLS // applies to URLs with a TLS scheme
	Pool int // size of the command connection pool; 0 = the driver's default
	// Management is the optional base URL of the broker's HTTP API, for information that the
	// messaging protocol lacks.
	Management string
}

// DefaultSpec returns a Spec with the default values.
func DefaultSpec() Spec {
	return Spec{
		Replicas:        1,
		Concurrency:     16,
		Priority:        core.PriorityNone,
		Ordering:        core.OrderingNone,
		Retry:           core.DefaultRetryPolicy(),
		HandlerTimeout:  120 * time.Second,
		ShutdownTimeout: 25 * time.Second,
		MaxCrashes:      5,
		MaxDefers:       1000,
		MaxStuck:        16,
		MaxSize:         16 << 20,
		Format:          core.FormatJob,
		DeadLetter: DeadLetter{
			Driver:           supervision.DeadAuto,
			Prefix:           "job:dead:",
			DeadLetterPolicy: core.DeadLetterPolicy{OnFull: core.OnFullStop},
		},
		Isolation: supervision.IsolationGoroutine,
		Restart:   Restart{Initial: 200 * time.Millisecond, Max: 5 * time.Second, Limit: 5},
	}
}

// withDefaults fills the zero fields of s. The engine applies the defaults of Retry, Grace and
// the Max limits.
func (s Spec) withDefaults() Spec {
	d := DefaultSpec()
	s.Replicas = cmp.Or(s.Replicas, d.Replicas)
	s.Concurrency = cmp.Or(s.Concurrency, d.Concurrency)
	s.Priority = cmp.Or(s.Priority, d.Priority)
	s.Ordering = cmp.Or(s.Ordering, d.Ordering)
	s.Format = cmp.Or(s.Format, d.Format)
	s.HandlerTimeout = max(0, cmp.Or(s.HandlerTimeout, d.HandlerTimeout))
	s.ShutdownTimeout = cmp.Or(s.ShutdownTimeout, d.ShutdownTimeout)
	s.DeadLetter.Driver = cmp.Or(s.DeadLetter.Driver, d.DeadLetter.Driver)
	s.DeadLetter.Prefix = cmp.Or(s.DeadLetter.Prefix, d.DeadLetter.Prefix)
	s.DeadLetter.OnFull = cmp.Or(s.DeadLetter.OnFull, d.DeadLetter.OnFull)
	s.Isolation = cmp.Or(s.Isolation, d.Isolation)
	s.Restart.Initial = cmp.Or(s.Restart.Initial, d.Restart.Initial)
	s.Restart.Max = cmp.Or(s.Restart.Max, d.Restart.Max)
	s.Restart.Limit = cmp.Or(s.Restart.Limit, d.Restart.Limit)
	return s
}

// SetOrder applies the user's two settings, each of which is empty if it was left out. Ordering must have the
// broker's default before. An order that the user has asked for holds through retries.
func (s *Spec) SetOrder(ordering core.Ordering, retries core.RetryOrder) {
	s.Ordering = cmp.Or(ordering, s.Ordering, core.OrderingNone)
	s.RetryOrder = retries
	s.RetryOrderIsAssumed = retries == "" && s.Ordering != core.OrderingNone
	s.HoldFailed = retries == keyqueue.RetryHold
	asksForKeys := ordering == core.OrderingKey || ordering == core.OrderingPartition
	if s.HoldFailed || (s.RetryOrderIsAssumed && asksForKeys) {
		s.RetryOrder = core.RetryStrict
	}
}
