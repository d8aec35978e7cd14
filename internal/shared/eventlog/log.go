// Package eventlog turns the engine's events into log lines. They contain a job's ID and type but never its payload,
// and URLs in them are masked.
package eventlog

import (
	"context"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Listener logs finished jobs and operational events. job.done is logged at debug level, or
// at info level if logSuccess, which may be nil, returns true for the process.
func Listener(logger *slog.Logger, logSuccess func(process string) bool) core.Listener {
	if logSuccess == nil {
		logSuccess = func(string) bool { return false }
	}
	l := &logListener{logger: logger, logSuccess: logSuccess}
	return l.log
}

// maxIDs limits the job IDs in a redelivery log line.
const maxIDs = 20

type logListener struct {
	logger     *slog.Logger
	logSuccess func(process string) bool
	risks      riskLog
	skips      skipLog
	outages    outageLog
}

func (l *logListener) log(e *core.Event) {
	switch e.Kind {
	case eventkind.Finished:
		l.finished(e)
	case eventkind.TimedOut:
		logEvent(l.logger, slog.LevelWarn, "job.timeout", e)
	case eventkind.Stuck:
		logEvent(l.logger, slog.LevelError, "job.stuck", e, stack(e))
	case eventkind.StuckReturned:
		logEvent(l.logger, slog.LevelInfo, "job.stuck_returned", e)
	case eventkind.Panicked:
		logEvent(l.logger, slog.LevelError, "job.panicked", e, stack(e))
	case eventkind.Stale: // Each job in flight has one after a connection is replaced.
		logEvent(l.logger, slog.LevelInfo, "job.stale", e)
	case eventkind.Suspect:
		logEvent(l.logger, slog.LevelWarn, "job.suspect", e, slog.Int("found", e.N))
	case eventkind.SettleError:
		l.outages.settleFailed(l.logger, e)
	case core.EventRedelivered:
		logEvent(l.logger, redeliveryLevel(e), "jobs.redelivered", e, slog.String("cause", e.Cause), slog.Int("jobs", e.N), firstIDs(e))
	case core.EventDeadOverflow: // log every ID: this is the only record of these jobs
		logEvent(l.logger, slog.LevelError, "dead_letter.overflow", e, slog.Int("jobs", e.N), slog.Any("ids", e.IDs))
	case core.EventDataLost:
		logEvent(l.logger, slog.LevelError, "broker.data_lost", e)
	case eventkind.Risks:
		l.risks.update(l.logger, e)
	case eventkind.PrefetchRequeued:
		logEvent(l.logger, slog.LevelDebug, "prefetch.requeued", e, slog.Int("jobs", e.N))
	case eventkind.Status:
		l.outages.status(l.logger, e)
	}
}

// redeliveryLevel warns if the driver names the jobs, or the worker that has left them. A bare count may follow from a
// deploy, as on RabbitMQ.
func redeliveryLevel(e *core.Event) slog.Level {
	if e.Reason == "" && len(e.IDs) == 0 {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}

// firstIDs returns up to maxIDs job IDs, or an empty attribute if the broker reported only a
// count.
func firstIDs(e *core.Event) slog.Attr {
	if len(e.IDs) == 0 {
		return slog.Attr{}
	}
	return slog.Any("ids", e.IDs[:min(len(e.IDs), maxIDs)])
}

func (l *logListener) finished(e *core.Event) {
	level, message := slog.LevelDebug, "job.done"
	switch e.Outcome {
	case core.OutcomeSuccess:
		if l.logSuccess(e.Process) {
			level = slog.LevelInfo
		}
	case core.OutcomeRequeued:
		level, message = slog.LevelWarn, "job.retry"
		switch e.Reason {
		case jobrun.ReasonHeld:
			level, message = slog.LevelError, "job.held"
		case jobrun.ReasonReleased:
			level, message = slog.LevelInfo, "job.released"
		}
	case core.OutcomeDead:
		level, message = slog.LevelError, "job.dead"
	case core.OutcomeDiscarded:
		level, message = slog.LevelInfo, "job.discarded"
		if isSkipped(e) {
			level, message = l.skips.level(e), "job.skipped"
		}
		if isReplaced(e) {
			message = "job.replaced"
			e = withoutReason(e)
		}
	case core.OutcomeDeferred:
		level, message = slog.LevelInfo, "job.deferred"
		if e.Reason == jobrun.ReasonPostponed {
			level = slog.LevelDebug
		}
	case core.OutcomeReleased:
		level, message = slog.LevelInfo, "job.released"
		if e.Cost == 0 { // a pause or an isolated run requeues hundreds of jobs that have not started
			level = slog.LevelDebug
		}
	}
	if !l.logger.Enabled(context.Background(), level) {
		return
	}
	more := []slog.Attr{slog.String("outcome", string(e.Outcome)), slog.Float64("cost_ms", milliseconds(e.Cost))}
	if e.Reason == jobrun.ReasonMalformed && e.Job == nil {
		more = append(more, slog.String("hint", "if another program writes this queue, set the format of the process or of its topic, and replay"))
	}
	if e.Next > 0 {
		more = append(more, slog.Int("next_attempt", e.Next))
	}
	if e.Outcome == core.OutcomeRequeued || e.Outcome == core.OutcomeDeferred {
		more = append(more, slog.Float64("delay_ms", milliseconds(e.Delay)))
	}
	logEvent(l.logger, level, message, e, more...)
}

// isReplaced reports whether a delivery was cancelled because another message has taken its place. Only then does a
// stage give a cancellation its own text.
func isReplaced(e *core.Event) bool {
	return e.Reason == jobrun.ReasonCancelled && e.ErrText != "" && e.ErrText != jobrun.ErrCancelled.Error()
}

func withoutReason(e *core.Event) *core.Event {
	bare := *e
	bare.Reason = ""
	bare.ErrText = ""
	return &bare
}

// logEvent logs an event with the common process, job, error and reason attributes.
func logEvent(logger *slog.Logger, level slog.Level, message string, e *core.Event, more ...slog.Attr) {
	attrs := make([]slog.Attr, 0, 12)
	attrs = append(attrs, slog.String("process", e.Process), slog.String("transport", e.Transport), slog.String("queue", e.Queue))
	if e.Job != nil {
		attrs = append(attrs, slog.String("jobId", e.Job.ID), slog.String("jobType", e.Job.Type), slog.Int("attempt", e.Job.Attempt))
	} else if e.Kind == eventkind.Finished && len(e.IDs) == 1 { // malformed body; same values as in dlq ls
		attrs = append(attrs, slog.String("jobId", e.IDs[0]), slog.String("jobType", ""), slog.Int("attempt", 0))
	}
	attrs = append(attrs, more...)
	text := e.ErrText
	if text == "" && e.Err != nil {
		text = e.Err.Error()
	}
	if text != "" {
		attrs = append(attrs, slog.String("error", mask.URL(text)))
	}
	if e.Reason != "" {
		attrs = append(attrs, slog.String("reason", e.Reason))
	}
	logger.LogAttrs(context.Background(), level, message, attrs...)
}

func stack(e *core.Event) slog.Attr { return slog.String("stack", string(e.Stack)) }

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
