package status_test

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestAnUnreadableDeadlineIsOneProblemForAQuarterOfAnHour(t *testing.T) {
	onSite(t, twoProcesses+withState, func(t *testing.T, s *site) {
		s.start()
		s.start()
		for range 2 {
			job, err := core.Decode([]byte(`{"jobType":"minute","meta":{"deadline":"2030-01-02 15:04"}}`))
			testenv.Must(s.t, err)
			testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(t.Context(), "mail", []core.Outgoing{{Job: job}})...))
		}
		sim.Advance(5 * time.Second)
		s.contains(s.expect("warning option_ignored mail").Problems[0].Message, `with a zone, so the job never expires; one such job has the type "minute"`)
		sim.Advance(15 * time.Minute)
		s.expect()
	})
}
