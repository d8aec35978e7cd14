package consumer

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
)

// Option configures a [Client] or a [Worker]. One list of options can serve both: a Client
// skips those that only concern running jobs.
type Option func(*settings)

// settings collects the options of a Client or Worker. It is plain data that does not lead to the host or the
// config; see "Weight" in DESIGN.md. An opener checks and applies it.
type settings struct {
	logger    *slog.Logger
	registry  *core.Registry
	hooks     processes.Hooks
	queues    map[string]QueueConfig
	topics    map[string]TopicConfig
	consume   []string
	formats   []format.Format
	schedules []Schedule

	needsStores bool // set by Recommended
	noStores    bool
	noFleet     bool
	state       *stateSettings    // nil = the default
	tracking    *trackingSettings // nil = the default
	notify      notifySettings
	// pollInterval replaces that of the outbox, unless it is zero.
	pollInterval time.Duration

	// Each of the extensions hides a func(*opener).
	extensions []any
}

// extension returns an option whose code other programs must not link, or whose data has a large type. An exported
// function that calls it must not be inlined.
func extension(extend func(*opener)) Option {
	return func(s *settings) { s.extensions = append(s.extensions, extend) }
}

// UseExporter is called by metrics.WithMetrics with a wiring.Extra.
func (s *settings) UseExporter(feature any) {
	s.extensions = append(s.extensions, func(o *opener) { o.exporter = feature.(wiring.Extra) })
}

// WithLogger sets the logger. The default is slog.Default().
func WithLogger(logger *slog.Logger) Option {
	return func(s *settings) { s.logger = cmp.Or(logger, s.logger) }
}

// WithHandlers starts a Worker with a copy of the handlers and middleware in r. It is for
// programs that already have a registry. Others use [Definition.Handle].
func WithHandlers(r *core.Registry) Option {
	return func(s *settings) { s.registry = r.Clone() }
}

// WithHooks sets the functions that a Worker calls when a queue starts, drains and stops.
func WithHooks(hooks processes.Hooks) Option {
	return func(s *settings) { s.hooks = hooks }
}

// WithQueue replaces the default settings of a queue. Pass the same settings to its clients
// and its workers. With a config file, the file holds these settings instead.
func WithQueue(name string, queue QueueConfig) Option {
	return func(s *settings) { s.queues[name] = queue }
}

// WithFormats adds formats for the processes of a config file, such as celery.Format(), or all.Formats()
// of package format/all. format: raw needs none.
func WithFormats(formats ...format.Format) Option {
	return func(s *settings) { s.formats = append(s.formats, formats...) }
}

// Consume adds queues to a Worker. For [LoadWorker] it selects processes of the file. A topic stands for its subscribers.
func Consume(queues ...string) Option {
	return func(s *settings) { s.consume = append(s.consume, queues...) }
}
