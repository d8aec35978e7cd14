package snapshot

import "log/slog"

// Risk is a broker setting or state that can lose or strand jobs. Object and Fix
// identify it from one check to the next. None of the fields may contain a secret.
type Risk struct {
	Object  string // the affected queue, list or topic
	Problem string // the setting and its consequence
	Fix     string // the command or setting that removes the risk
}

// Log writes the risk as an error line. A source reports it in an event instead.
func (r Risk) Log(logger *slog.Logger) {
	logger.Error("broker.risk", "object", r.Object, "problem", r.Problem, "fix", r.Fix)
}
