package processes

import (
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// exitError combines the processes' errors into Run's result. requested is false if Run ended
// because no process was left running.
func (m *Manager) exitError(requested bool) error {
	ended := slices.Clone(m.unsettled)
	gaveUp, onlySetup := false, len(ended) == 0
	for _, p := range m.current() {
		_, give := errors.AsType[*supervision.GiveUpError](p.err)
		setup := setuperr.Is(p.err)
		gaveUp = gaveUp || give
		onlySetup = onlySetup && setup
		// A setup error does not fail a requested shutdown: it is already logged, and its
		// process held no jobs.
		if p.err != nil && !(requested && setup) {
			ended = append(ended, &supervision.ProcessError{Process: p.spec.Name, Err: p.err})
		}
		ended = append(ended, p.unsettledErrors()...)
	}
	switch {
	case len(ended) == 0:
		return nil
	case gaveUp:
		return &supervision.StopError{Code: supervision.ExitUnreachable, Processes: ended}
	case !requested && onlySetup:
		return &supervision.StopError{Code: supervision.ExitConfig, Processes: ended}
	}
	return &supervision.StopError{Code: supervision.ExitFailed, Processes: ended}
}
