package host

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
)

// Features has the hooks of a program's features, and calls them in order.
type Features struct {
	list []Attachment // It is read-only once the program is in use.
	// listeners are those of the Host, if there is one.
	listeners atomic.Pointer[[]core.Listener]
}

// Attach adds features while a program is opened. The hooks of the first are outermost.
func (f *Features) Attach(attachments ...Attachment) { f.list = append(f.list, attachments...) }

// Attachment lists a feature's hooks. Every field is optional.
type Attachment struct {
	// Name identifies the feature in logs.
	Name string

	// Extend returns the feature's hooks for one process. It is called for each engine
	// that starts and each publisher that opens, and must not block.
	Extend func(*config.Process) core.Extension
	// ExtendsTopics means that Extend is also called for the publisher of a topic at the broker.
	ExtendsTopics bool
	// DeadLetters returns the dead-letter store of a process, or nil if this feature does
	// not provide it. It is called often and must be cheap.
	DeadLetters func(*config.Process) (DeadLetterStore, error)
	// Diagnose adds the feature's doctor checks for one process. It changes no data.
	Diagnose func(context.Context, *Checkup)
	// Stalls returns the feature's stalled work. It changes no data.
	Stalls func(context.Context) []Stall
	// PreviousQueues serves Queues.WithPrevious, and Samples serves Queues.Samples. One feature has each.
	PreviousQueues func(context.Context, *config.Process) ([]*config.Process, error)
	Samples        Samples
	// Jobs correct the counts of waiting jobs.
	Jobs CountHooks
	// Changes returns the feature's answer to a kind of change. A feature that keeps nothing for a waiting job has none.
	// It is called once for each operation, so the
	// functions of an answer can share state between its batches.
	Changes func(ChangeKind) Answer

	// Verify checks the feature's store when a Host starts, and is repeated until the store answers. A *core.SetupError or
	// a missing permission stops the host. A client calls it before its first publish.
	Verify func(context.Context) error
	// Refuse may keep a Host from starting a process, or from reloading it. next has the config of the reload, and is nil at the start.
	Refuse func(ctx context.Context, next *Roles, p *config.Process) error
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
	// Metrics and ProcessMetrics are called for each scrape of a Host, also concurrently. A feature has one of them:
	// the second if its metrics name their process.
	Metrics, ProcessMetrics func() []Metric
	Exporter                Exporter
	// Context adds values for the handlers.
	Context func(context.Context) context.Context
	// Reloaded is called after a Host has switched to a new configuration.
	Reloaded func(*config.Config)
	// Instructed is called when operators have changed something for all hosts, also in child processes. It must not block.
	Instructed func()
	// Flush may delay the end of a graceful shutdown until a store is back; see processes.Options.
	Flush func(context.Context)
	// Finish ends the feature's background work and makes its last writes; see Roles.Finish. It may be called again.
	Finish func(context.Context) error
	// Close frees what the feature has opened. It is called once, after the last Finish and before the drivers are closed.
	Close func()
}

// DeadLetterStore keeps dead letters outside the transport of their process.
type DeadLetterStore interface {
	core.DeadSink
	deadletter.Store
}

// Extensions returns the hooks of all features for a process, outermost first.
func (f *Features) Extensions(process *config.Process) []core.Extension {
	var all []core.Extension
	for _, a := range f.list {
		if a.Extend != nil {
			all = append(all, a.Extend(process))
		}
	}
	return all
}

// Instructed calls Attachment.Instructed, here and in the host's child processes.
func (h *Host) Instructed() {
	for _, a := range h.runner.features.list {
		if a.Instructed != nil {
			a.Instructed()
		}
	}
	h.manager.NotifyChildren()
}

// finish goes in reverse order, because an inner feature writes through the outer ones.
func (f *Features) finish(ctx context.Context, logger *slog.Logger) {
	for _, a := range slices.Backward(f.list) {
		if a.Finish == nil {
			continue
		}
		if err := a.Finish(ctx); err != nil {
			logger.Warn("feature.close_failed", "feature", a.Name, "error", Masked(err))
		}
	}
}

func (f *Features) close() {
	for _, a := range slices.Backward(f.list) {
		if a.Close != nil {
			a.Close()
		}
	}
}

// emit passes an event that no engine produced to the host's listeners.
func (f *Features) emit(event *core.Event) {
	if listeners := f.listeners.Load(); listeners != nil {
		for _, listen := range *listeners {
			listen(event)
		}
	}
}
