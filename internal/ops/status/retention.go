package status

import (
	"context"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
)

// forecastShare is the part of their room that records fill before a forecast counts, so that a batch of jobs alerts nobody.
const forecastShare = 0.25

func fillingStore(ctx context.Context, f *facts) ([]Problem, error) {
	tracker, isTracked := host.Lookup[*track.Tracker](f.service)
	store := f.trackingStore()
	// A store that is down or full has its own problem.
	if !isTracked || store.down != nil || store.full {
		return nil, nil
	}
	warning, err := tracker.RetentionWarning(ctx, forecastShare)
	if warning == "" {
		return nil, err
	}
	return []Problem{{
		Severity: Warning, Subject: store.subject, Message: warning, Remedy: config.RetentionAdvice,
		Page: page("processes"), Command: command("doctor"),
	}}, nil
}
