package host

import (
	"cmp"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/config"
)

// Role describes what a program does with its config.
type Role int

const (
	// RoleClient works on queues that other programs consume. It cannot use embedded brokers.
	RoleClient Role = iota
	// RoleHost runs processes, and owns any embedded brokers.
	RoleHost
	// RoleChild runs one replica of a process with isolation: os.
	RoleChild
)

// Settings tells every part of a program its config, its role and where it logs. It contacts no server.
type Settings struct {
	role       Role
	isEmbedded bool
	machine    string
	logger     *slog.Logger
	mistakes   *warn.Log

	config, stateConfig atomic.Pointer[config.Config]
	startupConfig       *config.Config

	newUndeclared func(name string) *config.Process
	undeclared    sync.Map // results of newUndeclared by name
}

func newSettings(cfg *config.Config, opts Options) *Settings {
	logger := cmp.Or(opts.Logger, slog.Default())
	s := &Settings{
		role: opts.Role, isEmbedded: opts.Embedded, machine: opts.Machine, logger: logger, mistakes: warn.New(logger),
		startupConfig: cmp.Or(opts.startupConfig, cfg), newUndeclared: opts.Undeclared,
	}
	s.config.Store(cfg)
	s.stateConfig.Store(opts.stateConfig)
	return s
}

// Config returns the current config, which a reload replaces. Do not modify it.
func (s *Settings) Config() *config.Config { return s.config.Load() }

// StartupConfig returns the config that the host started with, also in a child process. It
// defines the tracking store, which a host and its children must share across reloads.
func (s *Settings) StartupConfig() *config.Config { return s.startupConfig }

// StateConfig is StartupConfig for the state store, which a reload may add but not change.
func (s *Settings) StateConfig() *config.Config {
	cfg := s.Config()
	if cfg.State != nil {
		s.stateConfig.CompareAndSwap(nil, cfg)
	}
	return cmp.Or(s.stateConfig.Load(), cfg)
}

// Logger returns the program's logger.
func (s *Settings) Logger() *slog.Logger { return s.logger }

// Mistakes returns the log for the mistakes that a program may repeat with every job.
func (s *Settings) Mistakes() *warn.Log { return s.mistakes }

// Machine returns the name by which operators know this host.
func (s *Settings) Machine() string {
	name, _ := os.Hostname() // Ids and pids still tell hosts apart.
	return cmp.Or(s.machine, name)
}

// Role returns the role that the program was opened with.
func (s *Settings) Role() Role { return s.role }

// Embedded reports whether embedded brokers replace the configured ones.
func (s *Settings) Embedded() bool { return s.isEmbedded }

// Binding describes a process's queue to its driver.
func (s *Settings) Binding(process *config.Process) core.Binding {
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
		IsTopic:     process.Topic != nil,
		Topics:      process.Topics,
		Logger:      s.Logger().With("process", process.Name),

		RetryOrderIsAssumed: process.RetryOrderIsAssumed,
	})
}
