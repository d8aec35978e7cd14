package track

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// maxTextBytes limits a log line or an error.
	maxTextBytes = 2048

	heartbeatInterval = jobrecord.ActiveLease / 3
)

func withDefaults(o tracking.Options) tracking.Options {
	o.Retention = cmp.Or(max(o.Retention, 0), 24*time.Hour)
	o.MaxComplete = cmp.Or(max(o.MaxComplete, 0), recordstore.DefaultMaxComplete)
	o.MaxValueSize = cmp.Or(max(o.MaxValueSize, 0), 64<<10)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return o
}

// loadBatch is how many records one call reads, so that their payloads total at most 4 MiB.
func loadBatch(o *tracking.Options) int { return min(max(4<<20/o.MaxValueSize, 4), 256) }

func rulesOf(o tracking.Options) *jobrecord.Rules {
	rules := &jobrecord.Rules{Default: o.Retention, ByState: map[jobrecord.State]time.Duration{}}
	for state, retention := range o.StateRetention {
		rules.ByState[jobrecord.State(state)] = retention
	}
	return rules
}
