package builtin

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
)

func (w *worker) onStderr(l *line) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logRawLocked(l, slog.LevelWarn, "stderr")
}

// logRawLocked logs a line of stdout or stderr. level applies unless the line names its own.
func (w *worker) logRawLocked(l *line, level slog.Level, stream string) {
	w.logLocked(l.levelOr(level), "worker.output", w.onlyJobLocked(), string(l.text), "stream", stream)
}

// logOutputLocked logs output that the worker has attributed itself. c may be nil.
func (w *worker) logOutputLocked(l *line, c *call) {
	jobID := l.jobID // names the job of a call that has ended
	if c != nil && c.job(l) != nil {
		jobID = c.job(l).ID
	}
	level := l.level
	if strings.HasPrefix(l.output, "{") {
		record := scanner{emit: func(r *line) { level = r.levelOr(level) }}
		_, _ = record.Write([]byte(l.output)) // a scanner never fails
		record.flush()
	}
	w.logLocked(level, "worker.output", jobID, l.output)
}

func (w *worker) ignoreReplyLocked(l *line, fix string) {
	text := string(l.text)
	if l.hasCheckpoint {
		text = "(a reply with a checkpoint)"
	}
	w.logLocked(slog.LevelWarn, "worker.reply_ignored", w.onlyJobLocked(), text, "fix", fix)
}

// onlyJobLocked returns the id of the running job, or "" unless there is exactly one.
func (w *worker) onlyJobLocked() string {
	for _, c := range w.calls {
		if len(w.calls) > 1 || len(c.jobs) > 1 {
			break
		}
		return c.jobs[0].ID
	}
	return ""
}

func (w *worker) logLocked(level slog.Level, message, jobID, text string, attrs ...any) {
	text = logText(text)
	_, _ = fmt.Fprintln(&w.recent, text) // an excerpt never fails
	w.logger.Log(context.Background(), level, message, append(attrs, "pid", w.pid.Load(), "jobId", jobID, "line", text)...)
}

func logText(text string) string {
	return errtext.Cut(mask.URL(strings.TrimRight(text, "\r\n")), maxText)
}

// levelOr returns the level of a JSON log record, or fallback for any other line.
func (l *line) levelOr(fallback slog.Level) slog.Level {
	if l.isObject && l.hasLevel {
		return l.level
	}
	return fallback
}

// levelOf reads the level of a JSON log record: a name, or a number as pino and bunyan write it.
func levelOf(value []byte) (level slog.Level, ok bool) {
	switch strings.ToLower(strings.Trim(string(value), `"`)) {
	case "trace", "debug", "verbose", "10", "20":
		return slog.LevelDebug, true
	case "info", "notice", "log", "30":
		return slog.LevelInfo, true
	case "warn", "warning", "40":
		return slog.LevelWarn, true
	case "error", "critical", "alert", "emergency", "fatal", "50", "60":
		return slog.LevelError, true
	}
	return 0, false
}
