package status_test

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestOneJobThatWaitsForAHandlerIsReportedAfterTheBacklogWarning(t *testing.T) {
	testenv.Full(t)
	for _, setting := range []string{"wait", "retry"} {
		t.Run(setting, func(t *testing.T) {
			defaults := "defaults: {unregistered: " + setting + ", retry: {max_attempts: 25, base_delay: 1s, max_delay: 6h, jitter: 0}}\n"
			onSite(t, twoProcesses+withState+withTracking+defaults, func(t *testing.T, s *site) {
				registry := core.NewRegistry()
				testenv.Must(t, registry.Handle("other", func(context.Context, *core.Job) error { return nil }))
				s.Start(sim.Program{Registry: registry})
				s.publishIDs("a")
				sim.Advance(4 * time.Minute)
				s.expect()
				sim.Advance(90 * time.Second)
				s.contains(s.expect("warning jobs_failing report").Problems[0].Message, "for a handler")
				sim.Advance(3 * time.Hour)
				s.expect("warning jobs_failing report")
				tracker := s.operator.Tracker
				testenv.Must(t, tracker.Actions.Cancel(t.Context(), "a"))
				s.expect()
			})
		})
	}
}
