package outbox

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// unknownGrace outlasts a rolling deploy and its rollback.
const unknownGrace = time.Hour

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Inserts interface {
		Join(database.Tx, *config.Process) (brokerops.Transaction, error)
	}
	Publishers interface {
		CopiesOf(*config.Process) ([]*config.Process, error)
		CheckOptions(*config.Process, core.Outgoing) error
		Forward(ctx context.Context, process string, jobs []core.Outgoing) []error
		PublisherThrough(*config.Process, core.PublishPort, []core.Extension, ...core.Listener) *core.Publisher
		VerifyProducer(context.Context) error
	}
	Databases interface {
		Open(config.Database) (*sqldb.DB, error)
		Diagnose(context.Context, databases.Check, *host.Checkup, config.Database) *sqldb.DB
	}
	History *history.Feature
	Tracing interface {
		InjectAll(context.Context, []core.Outgoing)
	}
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}

// Feature publishes in transactions, and relays the outbox.
type Feature struct {
	Deps
	written *written
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	return &Feature{Deps: deps, written: &written{jobs: map[address]writtenJob{}}}
}

// Attachment runs the outbox relay on a host.
func (f *Feature) Attachment() host.Attachment {
	metrics := NewMetrics()
	attachment := host.FollowConfig(f.Settings, "outbox",
		func(cfg *config.Config) config.Outbox { return cfg.Outbox },
		func(ctx context.Context, settings config.Outbox) error {
			if settings == (config.Outbox{}) {
				return nil
			}
			if f.Embedded() {
				f.Logger().Warn("outbox.disabled", "detail", "with --embedded, relayed jobs would be lost on exit, so they stay in the database")
				return nil
			}
			db, err := f.Databases.Open(settings.Database)
			if err != nil {
				return err
			}
			f.Logger().Info("outbox.start", "database", settings.Database.Name)
			NewRelay(db, outboxTarget{f}, Options{PollInterval: settings.PollInterval, UnknownGrace: unknownGrace}, f.Logger(), metrics).Run(ctx)
			return nil
		})
	attachment.Metrics = metrics.Read
	attachment.Diagnose = f.diagnose
	attachment.Changes = f.answerChange
	return attachment
}

// outboxTarget lets a relay publish to every process of the config.
type outboxTarget struct{ *Feature }

// Publish skips the publish middleware, which saw the jobs before they reached the outbox.
func (t outboxTarget) Publish(ctx context.Context, process string, jobs []core.Outgoing) []error {
	return t.Publishers.Forward(ctx, process, jobs)
}

func (t outboxTarget) Processes() (names []string) {
	for _, process := range t.Config().Destinations() {
		names = append(names, process.Name)
	}
	return names
}

func (t outboxTarget) Route(name string) (Route, error) {
	process, err := t.Destination(name)
	if err != nil {
		return Route{}, err
	}
	return Route{Ordered: process.Ordering == core.OrderingQueue, PublishID: t.StartupConfig().Tracking != nil, OrderBy: process.OrderBy}, nil
}
