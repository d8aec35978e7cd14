// Package host assembles a program from its config: it opens drivers and publishers, attaches
// features, and runs and reloads processes.
//
// It imports no transport and no feature. Callers pass both to Open.
package host

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

// Role describes how a program uses a Service.
type Role int

const (
	// RoleClient works on queues that other programs consume. It cannot use embedded brokers.
	RoleClient Role = iota
	// RoleHost runs processes, and owns any embedded brokers.
	RoleHost
	// RoleChild runs one replica of a process with isolation: os.
	RoleChild
)

// Options configure a Service.
type Options struct {
	Role       Role
	Transports transport.Set
	// Formats are needed to load the config in a child process.
	Formats  []format.Format
	Features []Feature      // the hooks of the first are outermost
	Registry *core.Registry // the program's Go handlers; nil = none
	Embedded bool           // replace every transport with an embedded broker

	// Drivers are ready-made drivers by transport name. The caller closes them.
	Drivers map[string]core.Driver
	// Undeclared returns a process for a name that the config does not define.
	// If it is nil, such a name is an error.
	Undeclared func(name string) *config.Process

	// StateBackend replaces the backend that the state section names.
	StateBackend state.Backend

	Logger *slog.Logger // default slog.Default()
	// Machine replaces the host name, for simulated hosts.
	Machine string

	// In a child process, startupConfig and stateConfig are those of the parent.
	startupConfig, stateConfig *config.Config
	// In a child process, parentBrokers has the URLs of the parent's embedded brokers, by transport name.
	parentBrokers map[string]string

	// Open sets these, and the stand-ins of a retired Service share them.
	hooks  *Hooks
	memory *memoryState
}

// Service holds the drivers, publishers and features of one config. It connects to a broker on
// first use and keeps the connection until Close. It is safe for concurrent use.
type Service struct {
	opts        Options
	config      atomic.Pointer[config.Config]
	host        atomic.Pointer[Host]
	attachments []Attachment // read-only after Open
	stateConfig atomic.Pointer[config.Config]
	state       sharedState
	drivers     driverPool
	credentials credentialPool
	publishers  publisherPool
	undeclared  sync.Map // results of Options.Undeclared by name
	writeErrors writeerr.Journal
	mistakes    *warn.Log
	lifetime    *lifetime
	isVerified  atomic.Bool // see VerifyProducer
	closed      atomic.Bool
}

// Open creates a Service and attaches its features. It does not contact any broker.
func Open(cfg *config.Config, opts Options) (*Service, error) {
	if opts.Logger == nil {
		opts.Logger = slog.Default()
	}
	opts.startupConfig = cmp.Or(opts.startupConfig, cfg)
	opts.hooks = cmp.Or(opts.hooks, new(Hooks))
	opts.memory = cmp.Or(opts.memory, newMemoryState())
	s := &Service{opts: opts, mistakes: warn.New(opts.Logger)}
	s.lifetime = newLifetime(s)
	s.stateConfig.Store(opts.stateConfig)
	s.config.Store(cfg)
	s.openCredentials()
	for _, attach := range append([]Feature{attachState}, opts.Features...) {
		attachment, err := attach(s)
		if err != nil {
			s.Close()
			return nil, err
		}
		s.attachments = append(s.attachments, attachment)
		if store, ok := attachment.Value.(writeerr.Source); ok {
			s.writeErrors.Watch(store, attachment.Name)
		}
	}
	return s, nil
}

// Config returns the current config, which a reload replaces. Do not modify it.
func (s *Service) Config() *config.Config { return s.config.Load() }

// Logger returns the program's logger.
func (s *Service) Logger() *slog.Logger { return s.opts.Logger }

// Mistakes returns the log for the mistakes that a program may repeat with every job.
func (s *Service) Mistakes() *warn.Log { return s.mistakes }

// Machine returns the name by which operators know this host.
func (s *Service) Machine() string {
	name, _ := os.Hostname() // Ids and pids still tell hosts apart.
	return cmp.Or(s.opts.Machine, name)
}

// Role returns the role that the Service was opened with.
func (s *Service) Role() Role { return s.opts.Role }

// Embedded reports whether embedded brokers replace the configured ones.
func (s *Service) Embedded() bool { return s.opts.Embedded }

// Host returns the host that NewHost created, or nil.
func (s *Service) Host() *Host { return s.host.Load() }

// Binding describes a process's queue to its driver.
func (s *Service) Binding(process *config.Process) core.Binding {
	return process.Parser().Bind(core.Binding{
		Process:     process.Name,
		Queue:       process.Queue,
		Concurrency: process.Concurrency,
		Priority:    process.Priority,
		Ordering:    process.Ordering,
		RetryOrder:  process.RetryOrder,
		FairBy:      process.FairBy,
		OrderBy:     process.OrderBy,
		DeadLetters: process.DeadLetter.DeadLetterPolicy,
		Accept:      process.Accept,
		Timeout:     max(process.HandlerTimeout, 0),
		Options:     process.Options,
		Logger:      s.Logger().With("process", process.Name),

		RetryOrderIsAssumed: process.RetryOrderIsAssumed,
	})
}

// Time limits for closing.
const (
	// flushTimeout limits the flush of all features together.
	flushTimeout = 5 * time.Second
	// closeTimeout limits the closing of publishers or drivers, which have nothing left to send.
	closeTimeout = time.Second
)

// Close frees features, connections and embedded brokers. Every publish has already been
// confirmed or reported as failed, so errors are only logged. Further calls do nothing.
func (s *Service) Close() {
	if s.closed.Swap(true) {
		return
	}
	s.awaitReports()
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	for _, a := range slices.Backward(s.attachments) {
		if a.Close == nil {
			continue
		}
		if err := a.Close(ctx); err != nil {
			s.Logger().Warn("feature.close_failed", "feature", a.Name, "error", Masked(err))
		}
	}
	s.publishers.close()
	s.drivers.close()
}

// Handle gives other packages of this module access to the Service behind a public type
// that embeds it, without adding to that type's exported methods.
type Handle struct {
	open any // hides a func() (*Service, error); see "Weight" in DESIGN.md
}

// NewHandle returns a Handle for the Service that open returns.
func NewHandle(open func() (*Service, error)) Handle { return Handle{open} }

func (h Handle) handle() Handle { return h }

// Provider is a type that embeds Handle, such as *consumer.Client.
type Provider interface{ handle() Handle }

// ServiceOf returns the Service of p.
func ServiceOf(p Provider) (*Service, error) {
	open := p.handle().open.(func() (*Service, error))
	return open()
}
