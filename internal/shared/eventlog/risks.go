package eventlog

import (
	"log/slog"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

// riskLog logs each broker risk when it appears and when it is resolved, however
// many replicas report it and however often.
type riskLog struct {
	mu    sync.Mutex
	known map[riskCheck][]snapshot.Risk
}

type riskCheck struct{ process, check string }

func (l *riskLog) update(logger *slog.Logger, e *core.Event) {
	key := riskCheck{e.Process, e.Cause}
	l.mu.Lock()
	if l.known == nil {
		l.known = map[riskCheck][]snapshot.Risk{}
	}
	before := l.known[key]
	l.known[key] = slices.Clone(e.Risks)
	l.mu.Unlock()

	logger = logger.With("process", e.Process, "transport", e.Transport, "queue", e.Queue, "check", e.Cause)
	for _, risk := range e.Risks {
		if !containsRisk(before, risk) {
			risk.Log(logger)
		}
	}
	for _, risk := range before {
		if !containsRisk(e.Risks, risk) {
			logger.Info("broker.risk_resolved", "object", risk.Object, "problem", risk.Problem)
		}
	}
}

func containsRisk(risks []snapshot.Risk, risk snapshot.Risk) bool {
	return slices.ContainsFunc(risks, func(r snapshot.Risk) bool { return r.Object == risk.Object && r.Fix == risk.Fix })
}
