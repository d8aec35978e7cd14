// Package warn logs what repeats without flooding the log: a mistake that a program makes with every job, and an outage.
package warn

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"
)

// Interval is the time between two lines about one mistake.
const Interval = 10 * time.Minute

// MaxLines is the most lines that a Log writes in that time.
const MaxLines = 20

// Log is safe for concurrent use. A nil Log writes nothing.
type Log struct {
	logger *slog.Logger

	mu       sync.Mutex
	loggedAt map[string]time.Time
}

// New returns a Log that writes to logger.
func New(logger *slog.Logger) *Log { return &Log{logger: logger, loggedAt: map[string]time.Time{}} }

// Warn logs an event, unless it has logged the same detail within Interval. So the values that differ
// from job to job belong in the attributes.
func (l *Log) Warn(event, detail string, attributes ...any) {
	if l != nil && l.takeTurn(detail) {
		l.logger.With(attributes...).Warn(event, "detail", detail)
	}
}

func (l *Log) takeTurn(detail string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.loggedAt, func(_ string, at time.Time) bool { return time.Since(at) >= Interval })
	_, isRepeat := l.loggedAt[detail]
	if isRepeat || len(l.loggedAt) == MaxLines {
		return false
	}
	l.loggedAt[detail] = time.Now()
	return true
}

type contextKey struct{}

// Attach returns a context for which From returns l.
func (l *Log) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// From returns the Log of a handler's process, or nil.
func From(ctx context.Context) *Log {
	l, _ := ctx.Value(contextKey{}).(*Log)
	return l
}
