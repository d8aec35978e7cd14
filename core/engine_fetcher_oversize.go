package core

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// oversizeNoticeTimeout bounds how long one notice delays fetching.
const oversizeNoticeTimeout = 5 * time.Second

// oversizeReporter is a Decoder whose producers wait for a result that only the handler can store, such as Celery's.
type oversizeReporter interface {
	// OversizeNotice returns a small job that tells the handler of a message above limit bytes, or nil. The
	// message then becomes a dead letter with the error cause. It may change m as Decode may, and fetching waits for it.
	OversizeNotice(m *Origin, limit int, cause string) *Job
}

// reportOversize publishes the decoder's notice of a message that is too large. It precedes the dead letter, so
// a crash can repeat the notice but not lose it. A refused notice is only logged, or the message would loop.
func (f *fetcher) reportOversize(ctx context.Context, t *task) {
	s := f.settings
	reporter, reports := s.Decoder.(oversizeReporter)
	hasOrigin := t.job != nil && t.job.origin != nil
	if t.decision.Reason != jobrun.ReasonTooLarge || !reports || !hasOrigin || s.Publisher == nil {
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
