package core_test

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func keepSlotForAnHour(ctx context.Context, _ *core.Job) error {
	jobrun.KeepSlot(ctx)
	time.Sleep(time.Hour)
	return nil
}

func TestKeptSlotOutlastsTheTimeLimitAndTheShutdown(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(2, "j", "job")
		e := s.start(map[string]core.Handler{"job": keepSlotForAnHour}, func(c *core.EngineConfig) {
			c.Binding.Concurrency = 1
			c.Timeout = time.Second
			c.MaxStuck = 1
		})
		s.pass(30 * time.Minute)
		s.wantStarts("j-0")
		s.wantOutcomes("j-0")
		s.want("stuck", e.Stuck(), 1)
		s.want("reports", len(s.events(eventkind.Stuck)), 1)
		if err := e.drain(); err != nil {
			s.Error(err)
		}
		s.wantOutcomes("j-0", core.OutcomeSuccess)
		s.want("stuck after the return", e.Stuck(), 0)
	})
}
