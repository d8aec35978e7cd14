package manage_test

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
)

func TestALostJobThatIsSentAgainIsReady(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		send := func() {
			job, err := core.Decode([]byte(`{"jobId":"step","jobType":"t","payload":{},"meta":{"publishId":"1"}}`))
			testenv.Must(t, err)
			testenv.Must(t, errors.Join(s.client.Publishers.Publish(t.Context(), "p", []core.Outgoing{{Job: job}})...))
		}
		want := func(expected tracking.State) {
			sim.Advance(time.Minute)
			job, err := s.jobs.Get(t.Context(), "step")
			if err != nil || job.State != expected {
				t.Errorf("the job is %s, want %s: %v", job.State, expected, err)
			}
		}
		send()
		s.broker.Purge("q", 0)
		s.startHost()
		want(tracking.StateDiscarded)
		s.broker.Pause("q")
		send()
		want(tracking.StateInactive)
	})
}
