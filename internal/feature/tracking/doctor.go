package tracking

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/transport"
)

// diagnoseIndexes names the fields of tracking.index that PostgreSQL has no index for.
func (f *Feature) diagnoseIndexes(ctx context.Context, c *host.Checkup) {
	cfg := f.StartupConfig()
	db := f.Stores.StoreDB(cfg, cfg.Tracking.Transport)
	if db == nil {
		return
	}
	fields := jobmatch.ValidFields(cfg.Tracking.Options.Index)
	missing, _ := pgrecord.MissingIndexes(ctx, db, fields) // The check of the store reports an error.
	for _, index := range missing {
		c.Add("tracking", transport.SeverityWarning, index.Field.Name+" has no index", "filters on it read every record", "run consumer db migrate")
	}
}

// diagnoseRetention warns however few records there are yet. tracker is nil for a store inside another program.
func diagnoseRetention(ctx context.Context, tracker *track.Tracker, c *host.Checkup) {
	if tracker == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	warning, _ := tracker.Retention.RetentionWarning(ctx, 0) // The check of the store reports an error.
	if warning != "" {
		c.Add("tracking", transport.SeverityWarning, warning, "records are deleted early at maxmemory, and without it they fill the machine", config.RetentionAdvice)
	}
}
