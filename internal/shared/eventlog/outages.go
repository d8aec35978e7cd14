package eventlog

import (
	"log/slog"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/warn"
)

// outages are the failures of one process that repeat until its broker or store is back.
type outages struct{ readiness, settling warn.Outage }

// outageLog logs the readiness of processes, and the settlements that fail.
type outageLog struct {
	byProcess sync.Map // Each value is an *outages.
}

func (l *outageLog) of(e *core.Event) *outages {
	found, _ := l.byProcess.LoadOrStore(e.Process, new(outages))
	return found.(*outages)
}

func (l *outageLog) settleFailed(logger *slog.Logger, e *core.Event) {
	logEvent(l.of(e).settling.Failed(logger), slog.LevelWarn, "settle.failed", e, slog.Int("tries", e.N))
}

func (l *outageLog) status(logger *slog.Logger, e *core.Event) {
	current := l.of(e)
	if !e.Status.Ready {
		reason := mask.URL(e.Status.Reason)
		logEvent(current.readiness.FailedWith(reason, logger), slog.LevelWarn, "process.not_ready", e, slog.String("reason", reason))
		return
	}
	logEvent(current.settling.Ended(logger), slog.LevelInfo, "settle.recovered", e)
	message := "process.ready"
	if e.Status.Paused {
		message = "process.paused"
	}
	logEvent(current.readiness.Succeeded(logger), slog.LevelInfo, message, e)
}
