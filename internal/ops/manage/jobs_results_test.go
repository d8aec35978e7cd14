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

// countedJobs returns the jobs of another program, and counts its calls to the tracking store.
func (s *site) countedJobs(calls *atomic.Int64) *manage.Jobs {
	counted := recordstore.Intercept(s.Records, func(_ context.Context, call func() error) error {
		calls.Add(1)
		return call()
	})
	jobs, err := manage.JobsOf(s.OpenForTest(sim.Program{Role: host.RoleClient, Records: counted}).ForManage())
	testenv.Must(s.T, err)
	return jobs
}

func TestLongWaitsShareTheirReads(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		const jobs = 100
		var calls, ended atomic.Int64
		reader := s.countedJobs(&calls)
		s.runs.Store(1) // No job fails.
		s.startHost()
		for i := range jobs {
			s.publish(fmt.Sprint(i), "t", time.Duration(1+i%2)*time.Minute)
			sim.Advance(7 * time.Millisecond)
			go func() {
				if _, err := reader.Wait(t.Context(), fmt.Sprint(i)); err != nil {
					t.Error(err)
				}
				ended.Add(1)
			}()
		}
		sim.Advance(5 * time.Second)
		calls.Store(0)
		sim.Advance(10 * time.Second)
		if calls.Load() > 50 || ended.Load() > 0 {
			t.Errorf("%d calls in 10 s, and %d waits have ended", calls.Load(), ended.Load())
		}
		for _, want := range []int64{jobs / 2, jobs} {
			sim.Advance(46 * time.Second)
			if ended.Load() != want {
				t.Errorf("%d waits have ended, want %d", ended.Load(), want)
			}
			sim.Advance(14 * time.Second)
		}
	})
}

func TestResultsOfManyJobsAreReadInBatches(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		const jobs, dead, late = 400, 7, 200
		var calls atomic.Int64
		results := s.countedJobs(&calls).In("p").NewResults()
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
