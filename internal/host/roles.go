// Package host has the five roles of a program, which [Open] builds from a config.
//
//   - [Connections] opens drivers and keeps their credentials.
//   - [Stores] has the state store, with its writer.
//   - [Queues] locates and counts the jobs of a process, and opens its dead letters.
//   - [Publishers] takes new jobs to a driver.
//   - [Runner] creates the [Host], which runs and reloads processes.
//
// Each uses only those before it, and reads the config through [Settings]. The package imports no transport and no
// feature: a feature adds its hooks to [Features] as an [Attachment].
package host

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

// Options configure the roles.
type Options struct {
	Role       Role
	Transports transport.Set
	// Formats are needed to load the config in a child process.
	Formats  []format.Format
	Registry *core.Registry // the program's Go handlers; nil = none
	Hooks    *Hooks         // nil = none so far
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
}

// Roles are those of one config. Each is safe for concurrent use.
type Roles struct {
	*Settings
	Connections *Connections
	Stores      *Stores
	Queues      *Queues
	Publishers  *Publishers
	Runner      *Runner

	Features *Features
	Hooks    *Hooks
}

// Open creates the roles. It does not contact any server.
func Open(cfg *config.Config, opts Options) (*Roles, error) {
	settings, features, hooks := newSettings(cfg, opts), new(Features), cmp.Or(opts.Hooks, new(Hooks))
	connections := newConnections(settings, opts)
	stores := newStores(settings, connections, opts.StateBackend)
	queues := &Queues{Settings: settings, connections: connections, features: features}
	publishers := &Publishers{Settings: settings, connections: connections, stores: stores, queues: queues, features: features, hooks: hooks}
	runner := &Runner{
		Settings: settings, connections: connections, stores: stores, queues: queues, publishers: publishers,
		features: features, hooks: hooks, goRegistry: opts.Registry,
	}
	r := &Roles{
		Settings: settings, Connections: connections, Stores: stores, Queues: queues, Publishers: publishers, Runner: runner,
		Features: features, Hooks: hooks,
	}
	features.Attach(stores.attachment()) // It is the first, so it finishes after the features.
	if r.Role() != RoleClient && r.StateConfig().State != nil {
		if _, err := stores.State(); err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

const (
	// flushTimeout limits the last writes of all features together.
	flushTimeout = 5 * time.Second
	// closeTimeout limits the closing of publishers or drivers, which have nothing left to send.
	closeTimeout = time.Second
)

// Finish ends the features' background work, and makes their last writes. Call it after all engines have stopped. A
// client's calls still work afterwards, and need a further Finish.
func (r *Roles) Finish() {
	r.Hooks.AwaitReports()
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	r.Features.finish(ctx, r.Logger())
}

// Close is Finish that also frees connections and embedded brokers. Every publish has already been
// confirmed or reported as failed, so errors are only logged. Further calls do nothing.
func (r *Roles) Close() {
	if r.Connections.isClosing.Swap(true) {
		return
	}
	r.Finish()
	r.Features.close()
	r.Stores.close()
	r.Publishers.pool.close()
	r.Connections.drivers.close()
}
