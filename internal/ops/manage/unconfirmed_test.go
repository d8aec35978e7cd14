package manage_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

func TestRetryWhoseConfirmationIsLostReportsALowerBound(t *testing.T) {
	for state, jobType := range map[tracking.State]string{tracking.StateDead: "dies", tracking.StateFailed: "fails"} {
		onSite(t, func(t *testing.T, s *site) {
			s.failFirstRun(jobType, state)
			s.broker.Inject(drivertest.Fault{Op: drivertest.OpPublish, LoseReply: true})
			report, err := s.jobs.Apply(t.Context(), manage.ActionRetry, tracking.Selection{State: state}, tracking.ActionOptions{})
			if err == nil || !report.Incomplete || errors.Is(err, deadletter.ErrUnconfirmed) != (state == tracking.StateDead) {
				t.Errorf("%s: %+v, %v", state, report, err)
			}
		})
	}
}

// timingOut passes one job at a time, and gets no answer when it deletes the third.
type timingOut struct{ sim.Driver }

func (d timingOut) Drain(ctx context.Context, b core.Binding, _ int, store func([]transport.StoredJob) error) error {
	for range 3 {
		err := d.Driver.Drain(ctx, b, 1, store)
		if err != nil {
			return err
		}
	}
	return os.ErrDeadlineExceeded
}

func TestEmptyCountsOnlyTheConfirmedDeletions(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		for _, id := range []string{"a", "b", "c", "d"} {
			s.publish(id, "t", time.Hour)
		}
		client := s.OpenForTest(sim.Program{Drivers: map[string]core.Driver{"broker": timingOut{sim.Connect(s.broker)}}})
		report, err := manage.Empty(t.Context(), client.ForManage(), "p", tracking.ActionOptions{})
		if err == nil || report.Done != 2 || !report.Incomplete {
			t.Errorf("%+v, %v", report, err)
		}
	})
}
