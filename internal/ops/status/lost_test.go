package status_test

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/transport"
)

func TestJobThatLeavesItsQueueWithoutAnOutcomeIsAProblem(t *testing.T) {
	for name, isBusy := range map[string]bool{"idle": false, "never idle": true} {
		t.Run(name, func(t *testing.T) {
			onSite(t, twoProcesses+withState+"tracking: {store: memory}\n", func(t *testing.T, s *site) {
				s.publish("mail", "quick", 1, 0)
				testenv.Must(s.t, s.broker.Drain(t.Context(), core.Binding{Queue: "mail"}, 0, func([]transport.StoredJob) error { return nil }))
				s.publish("mail", "quick", 1, time.Hour)
				s.start()
				s.expect()
				for range 6 {
					if isBusy {
						s.publish("mail", "minute", 1, 0)
					}
					sim.Advance(time.Minute - time.Second)
				}
				problem := s.expect("warning jobs_lost mail").Problems[0]
				tracker := s.operator.Tracker
				words := strings.Fields(problem.Remedy)
				testenv.Must(s.t, tracker.Actions.Cancel(t.Context(), words[len(words)-1]))
				s.expect()
			})
		})
	}
}
