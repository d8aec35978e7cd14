package deadops

import (
	"context"
	"log/slog"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
)

// LogOnly is a sink that logs dead letters, without their payloads, and drops them. It is an
// explicit exception to the guarantee that no job is lost.
type LogOnly struct{ logger *slog.Logger }

var _ core.DeadSink = (*LogOnly)(nil)

// NewLogOnly returns the sink and logs a warning about the data loss.
func NewLogOnly(logger *slog.Logger, process string) *LogOnly {
	logger.Warn("dead letters of this process are only logged: a job that fails for good is lost (dead_letter.driver: log_only)", "process", process)
	return &LogOnly{logger: logger}
}

// Store logs the records.
func (l *LogOnly) Store(ctx context.Context, records []*core.DeadRecord) []error {
	for _, r := range records {
		id, jobType := "", ""
		if r.Job != nil {
			id, jobType = r.Job.ID, r.Job.Type
		}
		l.logger.ErrorContext(ctx, "dead letter dropped by log_only", "process", r.Process, "queue", r.Queue,
			"jobId", id, "jobType", jobType, "reason", r.Reason, "error", errtext.ForRecord(r.Error))
	}
	return nil
}
