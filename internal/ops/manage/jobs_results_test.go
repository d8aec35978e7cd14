package manage_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
)

func TestResultsOfManyJobsAreReadInBatches(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		const jobs, dead, late = 400, 7, 200
		var calls atomic.Int64
		counted := recordstore.Intercept(s.Records, func(_ context.Context, call func() error) error {
			calls.Add(1)
			return call()
		})
		reader, err := manage.JobsOf(s.OpenForTest(sim.Program{Role: host.RoleClient, Records: counted}).ForManage())
		testenv.Must(t, err)
		results := reader.In("p").NewResults()
		s.startHost()
		for i := range jobs {
			// The job that runs first dies.
			delay := map[int]time.Duration{dead: -time.Second, late: time.Minute}[i] + time.Second
			s.publish(fmt.Sprint(i), "dies", delay)
			results.Add(fmt.Sprint(i))
		}
		sim.Advance(5 * time.Second)
		for i := range jobs {
			if i == late && calls.Load() > late/10 {
				t.Errorf("%d results took %d calls", i, calls.Load())
			}
			job, err := results.Wait(t.Context(), fmt.Sprint(i))
			isAsExpected := err == nil && job.State == tracking.StateComplete
			if i == dead {
				isAsExpected = errors.Is(err, tracking.ErrFailed) && job.State == tracking.StateDead
			}
			if !isAsExpected {
				t.Errorf("job %d is %s: %v", i, job.State, err)
			}
		}
	})
}
