package manage_test

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestTheOldMessageOfARetriedJobIsLoggedAsReplaced(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.startHost()
		s.publish("retried", "fails", 0)
		s.publish("unwanted", "fails", time.Minute)
		sim.Advance(5 * time.Second)
		testenv.Must(t, s.jobs.Retry(t.Context(), "retried"))
		testenv.Must(t, s.jobs.Cancel(t.Context(), "unwanted"))
		sim.Advance(5 * time.Minute)
		isRetryTrue := s.Log.Count("job.replaced", "jobId=retried") == 1 && s.Log.Count("jobId=retried", "cancelled") == 0
		if !isRetryTrue || s.Log.Count("job.discarded", "jobId=unwanted", "reason=cancelled") != 1 {
			t.Errorf("the log is:\n%s", &s.Log)
		}
	})
}
