package core

import (
	"context"
	"time"
)

// oversizeNoticeTimeout bounds how long one notice delays fetching.
const oversizeNoticeTimeout = 5 * time.Second

// reportOversize publishes the decoder's notice of a message that is too large. It precedes the dead letter, so
// a crash can repeat the notice but not lose it. A refused notice is only logged, or the message would loop.
func (f *fetcher) reportOversize(ctx context.Context, t *task) {
	s := f.settings
	reporter, reports := s.Decoder.(OversizeReporter)
	hasOrigin := t.job != nil && t.job.origin != nil
	if t.decision.Reason != ReasonTooLarge || !reports || !hasOrigin || s.Publisher == nil {
		return
	}
	// The decoder may add headers, and other copies of the job share the origin.
	origin := *t.job.origin
	notice := reporter.OversizeNotice(&origin, s.MaxSize, t.decision.Error)
	if notice == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), oversizeNoticeTimeout)
	defer cancel()
	err := s.Publisher.Publish(ctx, notice)
	if err != nil {
		s.warnings.Warn("notice.failed", "the application is not told that a message exceeds max_size", "jobId", t.job.ID, "error", err.Error())
	}
}
