package processes

import (
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/procerr"
)

// exitError combines the processes' errors into Run's result. requested is false if Run ended
// because no process was left running.
func (m *Manager) exitError(requested bool) error {
	ended := slices.Clone(m.unsettled)
	gaveUp, onlySetup := false, len(ended) == 0
	for _, p := range m.current() {
		_, give := errors.AsType[*procerr.GiveUpError](p.err)
		setup := core.IsSetup(p.err)
		gaveUp = gaveUp || give
		onlySetup = onlySetup && setup
		// A setup error does not fail a requested shutdown: it is already logged, and its
		// process held no jobs.
		if p.err != nil && !(requested && setup) {
			ended = append(ended, &procerr.ProcessError{p.spec.Name, p.err})
		}
		ended = append(ended, p.unsettledErrors()...)
	}
	switch {
	case len(ended) == 0:
		return nil
	case gaveUp:
		return &procerr.StopError{procerr.ExitUnreachable, ended}
	case !requested && onlySetup:
		return &procerr.StopError{procerr.ExitConfig, ended}
	}
	return &procerr.StopError{procerr.ExitFailed, ended}
}
