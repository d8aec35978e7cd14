package status_test

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestOpenBreakerStandsForItsBacklog(t *testing.T) {
	config := strings.Replace(twoProcesses, "queue: report", "queue: report, backlog_warning: 1m, circuit_breaker: {by: type}", 1)
	onSite(t, config+withState, func(t *testing.T, s *site) {
		s.start()
		change := breaker.Change{Process: "report", Key: new("pdf")}
		_, err := s.operator.Breakers.Close(t.Context(), change)
		if err == nil || !strings.Contains(err.Error(), `no open breaker for "pdf"`) {
			t.Errorf("closing an unknown key: %v", err)
		}
		_, err = s.operator.Breakers.Open(t.Context(), change)
		testenv.Must(s.t, err)
		s.publish("report", "pdf", 50, 0)
		sim.Advance(10 * time.Minute)
		s.contains(s.expect("warning breaker_open report").Problems[0].Message, "jobs wait, the oldest for 10 min")

		for range 2 { // a repeat changes nothing
			status, err := s.operator.Breakers.Close(t.Context(), change)
			if err != nil || status.State != breaker.Recovering {
				t.Errorf("closing gives %+v, %v", status, err)
			}
		}
		sim.Advance(15 * time.Second)
		s.contains(s.expect("warning old_backlog report").Problems[0].Remedy, "the breaker has closed")
		sim.Advance(2 * time.Minute)
		s.expect()
	})
}
