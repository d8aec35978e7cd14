package outbox

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
)

// unknownGrace outlasts a rolling deploy and its rollback.
const unknownGrace = time.Hour

// Feature runs the outbox relay on a host. It needs databases.Feature.
func Feature(s *host.Service) (host.Attachment, error) {
	metrics := NewMetrics()
	attachment := host.FollowConfig(s, "outbox",
		func(cfg *config.Config) config.Outbox { return cfg.Outbox },
		func(ctx context.Context, settings config.Outbox) error {
			if settings == (config.Outbox{}) {
				return nil
			}
			if s.Embedded() {
				s.Logger().Warn("outbox.disabled", "detail", "with --embedded, relayed jobs would be lost on exit, so they stay in the database")
				return nil
			}
			db, err := databases.Open(s, settings.Database)
			if err != nil {
				return err
			}
			s.Logger().Info("outbox.start", "database", settings.Database.Name)
			NewRelay(db, outboxTarget{s}, Options{PollInterval: settings.PollInterval, UnknownGrace: unknownGrace}, s.Logger(), metrics).Run(ctx)
			return nil
		})
	attachment.Value = &written{jobs: map[address]writtenJob{}}
	attachment.Metrics = s.WithHostLabel(metrics.Read)
	attachment.Diagnose = func(ctx context.Context, c *host.Checkup) { diagnose(ctx, s, c) }
	attachment.Changes = changes{s}.answer
	return attachment, nil
}

// outboxTarget lets a relay publish to every process of the config.
type outboxTarget struct{ *host.Service }

// Publish skips the publish middleware, which saw the jobs before they reached the outbox.
func (t outboxTarget) Publish(ctx context.Context, process string, jobs []core.Outgoing) []error {
	return t.Forward(ctx, process, jobs)
}

func (t outboxTarget) Processes() (names []string) {
	for _, process := range t.Config().Processes {
		names = append(names, process.Name)
	}
	return names
}

func (t outboxTarget) Route(name string) (Route, error) {
	process, err := t.Process(name)
	if err != nil {
		return Route{}, err
	}
	return Route{Ordered: process.Ordering == core.OrderingQueue, PublishID: t.StartupConfig().Tracking != nil, OrderBy: process.OrderBy}, nil
}
