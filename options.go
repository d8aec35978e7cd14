package consumer

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes"
)

// Option configures a [Client] or a [Worker]. One list of options can serve both: a Client
// skips those that only concern running jobs.
type Option func(*optionTarget)

// optionTarget hides the *settings; see "Weight" in DESIGN.md.
type optionTarget struct{ settings any }

func newOption(apply func(*settings)) Option {
	return func(target *optionTarget) { apply(target.settings.(*settings)) }
}

// settings collects the options of a Client or Worker.
type settings struct {
	logger   *slog.Logger
	registry *core.Registry
	hooks    processes.Hooks
	queues   map[string]QueueConfig
	consume  []string
	formats  []format.Format
	// features are attached outside those that every program has.
	features []host.Feature
	// configure adjusts the config before the features read it.
	configure []func(*config.Config) error

	// The options that need these set them, so that other programs do not link their code. Each may be nil.
	notifier      host.Feature
	exporter      host.Feature
	exportMetrics func(*host.Service) (stop func(), err error)
	openTestFile  func(core.Driver, host.Role) (*host.Service, error)
	// newHost is replaced by a config file, which may have handlers.
	newHost func(*host.Service, []*config.Process, host.RunOptions) (*host.Host, error)

	needsStores bool // set by Recommended
	noStores    bool
	state       *config.State // nil = the default
	stateDriver core.Driver
	noFleet     bool
	databases   databases.Options
	// pollInterval replaces that of the outbox, unless it is zero.
	pollInterval time.Duration
}

func newSettings(options []Option) *settings {
	s := &settings{logger: slog.Default(), registry: core.NewRegistry(), queues: map[string]QueueConfig{}}
	s.newHost = (*host.Service).NewHostOfGoHandlers
	for _, apply := range options {
		apply(&optionTarget{s})
	}
	return s
}

// WithLogger sets the logger. The default is slog.Default().
//
//go:noinline
func WithLogger(logger *slog.Logger) Option {
	return newOption(func(s *settings) { s.logger = cmp.Or(logger, s.logger) })
}

// WithHandlers starts a Worker with a copy of the handlers and middleware in r. It is for
// programs that already have a registry. Others use [Definition.Handle].
//
//go:noinline
func WithHandlers(r *core.Registry) Option {
	return newOption(func(s *settings) { s.registry = r.Clone() })
}

// WithHooks sets the functions that a Worker calls when a queue starts, drains and stops.
//
//go:noinline
func WithHooks(hooks processes.Hooks) Option {
	return newOption(func(s *settings) { s.hooks = hooks })
}

// WithQueue replaces the default settings of a queue. Pass the same settings to its clients
// and its workers. With a config file, the file holds these settings instead.
//
//go:noinline
func WithQueue(name string, queue QueueConfig) Option {
	return newOption(func(s *settings) { s.queues[name] = queue })
}

// WithFormats adds formats for the processes of a config file, such as celery.Format(), or all.Formats()
// of package format/all. format: raw needs none.
//
//go:noinline
func WithFormats(formats ...format.Format) Option {
	return newOption(func(s *settings) { s.formats = append(s.formats, formats...) })
}

// Consume adds queues to a Worker. For [LoadWorker] it selects processes of the file.
//
//go:noinline
func Consume(queues ...string) Option {
	return newOption(func(s *settings) { s.consume = append(s.consume, queues...) })
}
