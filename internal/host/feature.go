package host

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
)

// Feature attaches an optional feature, such as tracking or the outbox, to a Service.
// Open calls it once, in every command, host, child process, Client and Worker. It reads
// s.Config and returns the zero Attachment if the feature is off. It must not wait for a
// server.
type Feature func(s *Service) (Attachment, error)

// Attachment lists a feature's additions to a Service. Every field is optional.
type Attachment struct {
	// Name identifies the feature in logs.
	Name string
	// Value is the feature's own API. Lookup finds it by type.
	Value any

	// Extend returns the feature's hooks for one process. It is called for each engine
	// that starts and each publisher that opens, and must not block.
	Extend func(*config.Process) core.Extension
	// DeadLetters returns the dead-letter store of a process, or nil if this feature does
	// not provide it. It is called often and must be cheap.
	DeadLetters func(*config.Process) (DeadLetterStore, error)
	// Diagnose adds the feature's doctor checks for one process. It changes no data.
	Diagnose func(context.Context, *Checkup)
	// Stalls returns the feature's stalled work. It changes no data.
	Stalls func(context.Context) []Stall
	// Jobs correct the counts of waiting jobs.
	Jobs CountHooks
	// Changes returns the feature's answer to a kind of change. It is called once for each operation, so the
	// functions of an answer can share state between its batches.
	Changes func(ChangeKind) Answer

	// Verify checks the feature's store when a Host starts, and is repeated until the store answers. A *core.SetupError or
	// a missing permission stops the host. A client calls it before its first publish.
	Verify func(context.Context) error
	// Refuse may keep a Host from starting a process, or from reloading it. s has the config that is about to apply.
	Refuse func(ctx context.Context, s *Service, p *config.Process) error
	// Start is called before a Host starts its processes, but not in child processes. It may
	// delay them by a few seconds. stop is called after the last process has stopped.
	Start func(context.Context) (stop func())
	// Hosting is called with the processes of a Host before it starts them, and before a reload does. It may
	// delay them by up to 15 seconds.
	Hosting func(context.Context, []*config.Process)
	// Run does background work while a Host runs, but not in child processes. It is
	// restarted with a backoff after an error or a panic, except after a *core.SetupError,
	// which stops the host.
	Run func(context.Context) error
	// Relayed receives the events of a Host's child processes, without Event.Job.
	Relayed core.Listener
	// Metrics is called for each scrape of a Host, also concurrently.
	Metrics func() []Metric
	// Reloaded is called after a Host has switched to a new configuration.
	Reloaded func(*config.Config)
	// Flush may delay the end of a graceful shutdown until a store is back; see processes.Options.
	Flush func(context.Context)
	// Close flushes and frees the feature. It is called after all engines have stopped
	// and before the drivers are closed.
	Close func(context.Context) error
}

// DeadLetterStore keeps dead letters outside the transport of their process.
type DeadLetterStore interface {
	core.DeadSink
	deadletter.Store
}

// Lookup returns the first Attachment.Value of type T. During Open it sees the features
// that are attached already.
func Lookup[T any](s *Service) (value T, ok bool) {
	for _, a := range s.attachments {
		value, ok = a.Value.(T)
		if ok {
			return value, true
		}
	}
	return value, false
}

// Extensions returns the hooks of all features for a process, outermost first.
func (s *Service) Extensions(process *config.Process) []core.Extension {
	var all []core.Extension
	for _, a := range s.attachments {
		if a.Extend != nil {
			all = append(all, a.Extend(process))
		}
	}
	return all
}
