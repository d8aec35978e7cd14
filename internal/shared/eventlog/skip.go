package eventlog

import (
	"log/slog"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// isSkipped reports whether a finished job was discarded because it has no handler.
func isSkipped(e *core.Event) bool {
	return e.Outcome == core.OutcomeDiscarded && e.Reason == jobrun.ReasonUnregistered
}

// maxSkippedTypes bounds the types that a skipLog remembers, which come from messages.
const maxSkippedTypes = 200

// skipLog shows each skipped type once. That reveals a misspelt handler, while a shared topic does not
// flood the log.
type skipLog struct {
	mu   sync.Mutex
	seen map[skippedType]bool
}

type skippedType struct{ process, jobType string }

// level returns the log level of a skipped job.
func (l *skipLog) level(e *core.Event) slog.Level {
	key := skippedType{process: e.Process, jobType: e.Job.Type}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen[key] || len(l.seen) == maxSkippedTypes {
		return slog.LevelDebug
	}
	if l.seen == nil {
		l.seen = map[skippedType]bool{}
	}
	l.seen[key] = true
	return slog.LevelInfo
}
