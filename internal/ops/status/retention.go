package status

import (
	"context"

	"github.com/goconsumer/consumer/internal/config"
)

// forecastShare is the part of their room that records fill before a forecast counts, so that a batch of jobs alerts nobody.
const forecastShare = 0.25

func fillingStore(ctx context.Context, f *facts) ([]Problem, error) {
	tracker := f.deps.Tracker
	store := f.trackingStore()
	// A store that is down or full has its own problem.
	if tracker == nil || store.down != nil || store.full {
		return nil, nil
	}
	warning, err := tracker.Retention.RetentionWarning(ctx, forecastShare)
	if warning == "" {
		return nil, err
	}
	return []Problem{{
		Severity: Warning, Subject: store.subject, Message: warning, Remedy: config.RetentionAdvice,
		Page: page("processes"), Command: command("doctor"),
	}}, nil
}
